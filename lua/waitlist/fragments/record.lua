-- This fragment defines record, which runs after the waiter's attempt. record writes the wait list
-- to Redis, and tells the other waiters what has changed.

-- Decides which clients try the lock after the next release. The first client gets the role "+",
-- and tries at once; consecutive readers at the front all get "+". The next client gets "?", and
-- tries only if no message reports the first client's attempt.
--
-- Returns the roles as text, such as "+id1 ?id2", and this waiter's role ("" if it is further
-- back).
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

-- Notifies waiting clients in order, and stops at the first client that needs more units than
-- remain. Returns the remaining units, and in how many ms the other waiters should check again: the
-- time allowed for the first client to acquire, or lock.ttl if that client can't acquire yet.
local function notifyServable(list, waiter, lock)
    local free = lock.free
    local checkIn = lock.ttl
    for place = 1, #list do
        local entry = entryAt(list, place)
        local units = unitsOf(entry.want)
        local timeToTake = grace / 2 + entry.roundTrip
        if entry.id == unlistedId then
            timeToTake = 1.5 * grace -- the unlisted clients' grace period, plus a margin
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

-- Reports whether the other waiters need a message about this attempt. After a release, they expect
-- a message about the first waiter's attempt. Without that message, they would try the lock too.
local function concernsOtherWaiters(list, waiter, granted)
    local own = waiter.entry
    if list.orderChanged then
        return true
    elseif waiter.want ~= 'r' then
        return granted or waiter.wasFirst
    elseif not own.text then
        return false -- no other waiter knows of a reader whose entry is not stored yet
    end
    -- Publish few refusals of readers, because every waiting reader must process every message. All
    -- readers of a client share one entry. So publish only that client's first refusal after a
    -- notification or a release. A grant is always published.
    return granted or own.notifiedAt > 0 or waiter.releasedAt + waiter.roundTrip > own.seenAt
end

local function recordGrant(list, waiter)
    local own = waiter.entry
    if waiter.want == 'r' and own.text then
        -- All readers of a client share one entry, which this grant removes. Tell the client, so
        -- that its other readers try the lock now.
        list.notifications[#list.notifications + 1] = '!' .. waiter.id
    end
    if list.header.turnEnds == 0 then -- 0: no turn of the unlisted clients is in progress
        beginTurn(list.header, waiter.now)
    end
    if waiter.polls and own.notifiedAt > 0 then
        -- The lock has been unused since notifiedAt, waiting for this client's next poll. Keep
        -- polling clients out of the list for four times that duration, so that they waste at most
        -- a fifth of the lock's time.
        list.header.pollersAt = waiter.now + 4 * math.min(waiter.now - own.notifiedAt, patience)
    end
end

-- Returns the minimum TTL of the list's key in ms, or 0 if the list can be deleted. The key must
-- exist until the waiter's next attempt, and while later attempts need a field of the list's
-- header.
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

-- Writes the list to Redis after an attempt, and publishes a message if other waiters need it.
-- Returns the waiter's role: "+" (first), "?" (second) or "" (later). If the list can't be written,
-- the function returns nil or raises the server's error.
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
    -- The entry of the unlisted clients (such as Java) exists only to delay the waiters behind it.
    -- So remove that entry if no waiter remains.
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
        -- For example, the message "B 0 30000 17 +C ?D" says: waiter B has tried the lock, 0 units
        -- are spare, check again in 30000 ms, the first entry has the score 17, C is first, and D
        -- is second. A waiter whose own score is below 17 learns that its entry was lost.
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
