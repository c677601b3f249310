-- After the attempt: the wait list is stored, and the other waiters learn what has changed.

-- Decides who tries after the next release. The first client, or a run of readers, gets the role
-- "+" and tries at once. The next client gets "?", and tries if the first client stays silent.
-- Returns the roles as words of a message, and the waiter's own role, which can be empty.
local function assignRoles(list, waiter)
    local words = {}
    local ownRole = ''
    local wanted = 0
    for place = 1, #list do
        local entry = entryAt(list, place)
        if entry.id ~= unlistedId then
            if waiter.wantsLock or waiter.now < list.header.openUntil then
                wanted = wanted + unitsOf(entry.want)
            else
                wanted = wanted + wholeLock -- at a semaphore, only the first client gets "+"
            end
            local role = '+'
            if wanted > wholeLock then
                role = '?'
            end
            words[#words + 1] = role .. entry.id
            if entry.id == waiter.id then
                ownRole = role
            end
            if role == '?' then
                break
            end
        end
    end
    return table.concat(words, ' '), ownRole
end

-- Notifies clients from the front of the list for as long as the free units suffice for them.
-- Returns the units that are left over, and in how many ms the other waiters should check again:
-- when the first client's time to take its units is over, or else when the holder's lease expires.
local function notifyServable(list, waiter, lock)
    local free = lock.free
    local checkIn = lock.ttl
    for place = 1, #list do
        local entry = entryAt(list, place)
        local units = unitsOf(entry.want)
        local timeToTake = grace / 2 + entry.roundTrip
        if entry.id == unlistedId then
            timeToTake = 1.5 * grace -- their grace period, and a margin
            if waiter.wantsLock then
                units = wholeLock
            else
                units = math.max(math.min(units, free), 1)
            end
        end
        if units > free then
            break
        end
        free = free - units
        if place == 1 then
            checkIn = timeToTake
        end
        if entry ~= waiter.entry then
            notify(list, entry, waiter.now)
        end
    end
    return free, checkIn
end

-- Reports whether the other waiters need a message about this attempt. After a release they expect
-- to hear from the first waiter, and would otherwise try themselves.
local function concernsOtherWaiters(list, waiter, granted)
    local own = waiter.entry
    if list.orderChanged then
        return true
    elseif waiter.want ~= 'r' then
        return granted or waiter.wasFirst
    elseif not own.text then
        return false -- no other waiter knows of a reader whose entry is not stored yet
    end
    -- All readers of a client share one entry. Only the first of them to react to a notification
    -- or a release reports a refusal, because every reader has to process every message.
    return granted or own.notifiedAt > 0 or waiter.releasedAt + waiter.roundTrip > own.seenAt
end

local function recordGrant(list, waiter)
    local own = waiter.entry
    if waiter.want == 'r' and own.text then
        -- The client's other readers lose their shared entry, so they must try now.
        list.notifications[#list.notifications + 1] = '!' .. waiter.id
    end
    if list.header.turnEnds == 0 then -- during the unlisted clients' turn, no other turn begins
        beginTurn(list.header, waiter.now)
    end
    if waiter.polls and own.notifiedAt > 0 then
        -- The lock was kept unused for this poller. No poller may enter for four times as long, so
        -- pollers waste at most a fifth of the lock's time.
        list.header.pollersAt = waiter.now + 4 * math.min(waiter.now - own.notifiedAt, patience)
    end
end

-- Returns for how many ms the list must stay in Redis at least: until the waiter's next attempt,
-- and for as long as the header has something to remember. 0 means that the list can be deleted.
local function neededTTL(list, waiter, keepsEntry)
    local header = list.header
    local ttl = 0
    if keepsEntry then
        ttl = waiter.retryWithin
    elseif header.hasUncounted == 1 then
        ttl = 1000
    elseif list[1] or header.lead > 0 then
        ttl = 2 * grace
    end
    local neededUntil = math.max(header.idleUntil, header.countAt, header.openUntil)
    if waiter.polls then
        neededUntil = math.max(neededUntil, header.pollersAt)
    end
    return math.max(ttl, neededUntil - waiter.now)
end

-- Stores the result of the attempt, and publishes a message if other waiters need it. Returns the
-- waiter's role. If the list can't be written, returns nil or raises the server's error.
local function record(list, waiter, lock, granted)
    local own = waiter.entry
    local isNews = concernsOtherWaiters(list, waiter, granted)
    if granted then
        recordGrant(list, waiter)
    end
    own.roundTrip = waiter.roundTrip
    own.seenAt = waiter.now
    own.notifiedAt = 0
    local keepsEntry = not granted and not waiter.isGuest
    if not keepsEntry then
        for place = #list, 1, -1 do
            if list[place] == own then
                removeEntry(list, place)
            end
        end
    end
    -- The unlisted clients need their entry only while another client waits.
    if #list == 1 and entryAt(list, 1).id == unlistedId and not waiter.isGuest then
        removeUnlisted(list, waiter, 1)
    end

    local roles, ownRole = assignRoles(list, waiter)
    local spareUnits, checkIn = notifyServable(list, waiter, lock)
    local written = writeList(list, neededTTL(list, waiter, keepsEntry))
    if not written then
        return nil
    end

    local otherEntries = #list
    if keepsEntry then
        otherEntries = otherEntries - 1
    end
    local hasAudience = isNews and otherEntries > 0
    if hasAudience or list.notifications[1] then
        -- The message "B 0 30000 17 +C ?D" says: B has tried, 0 units are spare, check again in
        -- 30000 ms, the first entry has the number 17, C is first, and D is second. A waiter
        -- whose own number is below 17 learns that its entry was lost.
        local firstNumber = 0
        local first = firstListed(list)
        if first then
            firstNumber = first.number
        end
        local state = string.format('%s %.0f %.0f %.0f ', waiter.id, spareUnits, checkIn, firstNumber)
        publishToList(waiter.commands, state .. roles .. ' ' .. table.concat(list.notifications, ' '))
    end
    return ownRole
end
