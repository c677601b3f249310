-- Before the attempt: the waiter gets its entry in the wait list.

local function newEntry(number, id, want)
    return {number = number, id = id, want = want, roundTrip = 0, seenAt = 0, notifiedAt = 0, blocksSince = 0}
end

-- Returns the number for a new entry. At a lock, clients take turns, so the entry goes to the end.
-- At a semaphore, entries are ordered by the time at which their calls began.
local function newNumber(list, waiter)
    if not waiter.wantsLock then
        return waiter.nowMicros - 1000 * waiter.age
    elseif not list[1] then
        return waiter.nowMicros
    end
    -- Adding 2 leaves a number free for an entry of the unlisted clients.
    return math.max(waiter.nowMicros, entryAt(list, #list).number + 2)
end

-- Sets waiter.entry. place is the place of the waiter's stored entry, or nil if there is none.
-- A guest gets an entry too, which is removed again before the list is written.
local function enter(list, waiter, lock, place)
    local header = list.header
    if not list.storedHeader then
        header.turnBegan = waiter.now -- a new list must ignore releases from before its creation
    end
    if place and waiter.afterOwnTurn and waiter.wantsLock then
        -- A client that has had its turn goes to the end of the list.
        removeEntry(list, place)
        waiter.number = 0
    elseif place then
        waiter.entry = entryAt(list, place)
        waiter.wasFirst = waiter.entry == firstListed(list)
        return
    elseif waiter.polls then
        -- A poller's entry keeps the lock unused until the next poll. To limit that loss, a poller
        -- enters only an empty list.
        waiter.number = 0
        if list[1] or waiter.now < header.pollersAt then
            waiter.isGuest = true
        end
    end
    if not waiter.isGuest and #list >= frontLength then
        -- A list has at most 1000 entries. Further waiters are guests.
        waiter.isGuest = redis.call('zrange', KEYS[line], '1000', '1000')[1] ~= nil
    end

    -- A waiter whose entry was removed or lost still knows its number, and gets its place back.
    local number = math.min(waiter.number, waiter.nowMicros)
    if number == 0 then
        number = newNumber(list, waiter)
        local unlisted = unlistedAhead(list, waiter, lock)
        if unlisted then
            insertEntry(list, newEntry(number - 1, unlistedId, digits(unlisted)))
            header.hasEntry = 1
            header.turnEnds = 0
        end
    end
    waiter.entry = newEntry(number, waiter.id, waiter.want)
    insertEntry(list, waiter.entry)
end
