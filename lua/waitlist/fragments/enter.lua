-- This fragment defines enter, which adds the waiter to the wait list before it tries the lock.

local function newEntry(number, id, want)
    return {number = number, id = id, want = want, roundTrip = 0, seenAt = 0, notifiedAt = 0, blocksSince = 0}
end

-- Returns a new entry's number: its score in the sorted set, which is a time in microseconds. For a
-- lock, the score puts the entry at the end of the list, so that clients take turns. For a
-- semaphore, the score is the time at which the application began to wait for the permits.
local function newNumber(list, waiter)
    if not waiter.wantsLock then
        return waiter.nowMicros - 1000 * waiter.age
    elseif not list[1] then
        return waiter.nowMicros
    end
    -- Add 2, not 1, because enter may insert an entry for unlisted clients (such as Java) directly
    -- before the new entry.
    return math.max(waiter.nowMicros, entryAt(list, #list).number + 2)
end

-- Finds or creates the waiter's entry in list, and assigns it to waiter.entry. place is the index
-- of the waiter's existing entry, or nil. A guest (a waiter that respects the order but is not
-- stored) gets a temporary entry, which is removed before the list is written to Redis.
local function enter(list, waiter, lock, place)
    local header = list.header
    if not list.storedHeader then
        -- The list is new. Releases before turnBegan are ignored, so this keeps an old release from
        -- affecting the list.
        header.turnBegan = waiter.now
    end
    if place and waiter.afterOwnTurn and waiter.wantsLock then
        -- This client has just released the lock, so it goes to the end of the list.
        removeEntry(list, place)
        waiter.number = 0
    elseif place then
        waiter.entry = entryAt(list, place)
        waiter.wasFirst = waiter.entry == firstListed(list)
        return
    elseif waiter.polls then
        -- A waiter that polls receives no messages. If it has an entry, a released lock stays
        -- unused until the next poll. To limit that waste, such a waiter gets an entry only if the
        -- list is empty and the time pollersAt has passed.
        waiter.number = 0
        if list[1] or waiter.now < header.pollersAt then
            waiter.isGuest = true
        end
    end
    if not waiter.isGuest and #list >= frontLength then
        -- Limit the list to 1000 entries. If the list is full, the waiter gets no stored entry.
        waiter.isGuest = redis.call('zrange', KEYS[line], '1000', '1000')[1] ~= nil
    end

    -- Reuse the score (number) of the waiter's previous entry, which the client sends with its
    -- request. So a waiter whose entry was removed or lost gets its place back.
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
