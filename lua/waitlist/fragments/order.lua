-- The order of the wait list: which earlier entries hold a waiter back, and for how long. The time
-- since an event is taken with math.abs, so that a clock that goes back can't cause a long wait.

-- Inserts an entry behind all entries whose number is not higher.
local function insertEntry(list, entry)
    local place = #list + 1
    while place > 1 and entryAt(list, place - 1).number > entry.number do
        place = place - 1
    end
    table.insert(list, place, entry)
end

-- Returns the first entry that does not belong to the unlisted clients, or nil.
local function firstListed(list)
    local first = entryAt(list, 1)
    if first and first.id == unlistedId then
        return entryAt(list, 2)
    end
    return first
end

-- Makes the next message tell an entry's client to try at once, unless it was told so already.
local function notify(list, entry, now)
    if entry.notifiedAt == 0 and entry.id ~= unlistedId then
        list.notifications[#list.notifications + 1] = '!' .. entry.id
        entry.notifiedAt = now
    end
end

-- Returns how many ms a notified client has left to try before its entry is removed.
local function timeToAnswer(entry, now, free)
    -- The first half of the grace period has passed between the release and the notification.
    local allowed = grace / 2
    if free > 0 and unitsOf(entry.want) > free then
        -- This client waits for several holders to release. Without its entry, new holders would
        -- take the units that are free by now, so the client gets more time.
        allowed = stall
    end
    return allowed + entry.roundTrip - math.abs(now - entry.notifiedAt)
end

-- Removes the entries ahead of the waiter whose clients were notified and have not tried in time.
-- Clients often die together. So after a removal all further entries ahead are notified at once,
-- and their time limits run side by side.
local function removeSilent(list, waiter, free)
    local place = 1
    local hasRemoved = false
    while list[place] ~= waiter.entry do
        local entry = entryAt(list, place)
        local isListed = entry.id ~= unlistedId
        if isListed and entry.notifiedAt > 0 and timeToAnswer(entry, waiter.now, free) <= 0 then
            removeEntry(list, place)
            hasRemoved = true
        else
            if hasRemoved then
                notify(list, entry, waiter.now)
            elseif isListed and waiter.units == wholeLock then
                return -- this entry holds the waiter back, so later entries need no check
            end
            place = place + 1
        end
    end
end

-- A blocker is an entry that needs more units than are free, such as a writer behind readers. It
-- holds back smaller requests so that it does not starve. But a present holder may be waiting for
-- such a request, which would be a deadlock. So a blocker blocks in rounds that double, such as
-- 2 s, 4 s and 8 s, and after each round the waiters that have arrived by then may pass.
-- Returns how many ms the waiter must still wait for the blocker, or 0 if the waiter may pass.
local function restOfRound(waiter, blocker)
    local firstBegan = math.min(blocker.blocksSince, waiter.now)
    local length = patience
    if not waiter.wantsLock then
        -- The blocker's wait so far shows how long permits are held. The first round lasts as
        -- long, up to 30 s.
        local waited = firstBegan - blocker.number / 1000
        length = math.max(patience, math.min(waited, 30000))
    end
    local began = firstBegan
    while waiter.now >= began + length do
        began = began + length
        length = 2 * length
    end
    local arrived = waiter.now - waiter.age
    if began > firstBegan and arrived <= began then
        return 0
    elseif waiter.atPlainSemaphore then
        -- There may never be enough permits for the blocker, so only the start of a round blocks.
        return math.max(math.min(began, arrived) + patience - waiter.now, 0)
    end
    return began + length - waiter.now
end

-- Returns in how many ms a waiter behind a blocker should try again, or nil if the waiter may pass.
-- The waiter comes back early enough to notice that the blocker's client has died.
local function waitForBlocker(list, waiter, lock, blocker)
    local rest = restOfRound(waiter, blocker)
    if rest == 0 then
        return nil
    end
    if math.abs(waiter.now - blocker.seenAt) >= stall then
        notify(list, blocker, waiter.now)
    end
    if blocker.notifiedAt > 0 then
        return math.min(rest, timeToAnswer(blocker, waiter.now, lock.free))
    end
    return math.min(rest, blocker.seenAt + stall - waiter.now)
end

-- Starts the rounds of all blockers from a place up to the waiter's entry. Their rounds then run
-- side by side, and do not add up.
local function markBlockersFrom(list, waiter, lock, place)
    if waiter.units == wholeLock then
        return -- the whole lock is free, so no entry needs more than is free
    end
    while list[place] ~= waiter.entry do
        local entry = entryAt(list, place)
        if entry.id ~= unlistedId and unitsOf(entry.want) > lock.free then
            markBlocking(entry, waiter.now)
        end
        place = place + 1
    end
end

-- Returns how many units are kept free for count unlisted clients during their turn: the whole
-- lock, or a permit for each client. Where permits are held side by side, each client gets two.
local function unitsForUnlisted(waiter, lock, count)
    if waiter.wantsLock then
        return wholeLock
    elseif lock.hasSeveralHolders then
        return 2 * math.max(count, 1)
    end
    return math.max(count, 1)
end

-- Enough units are free for the waiter, but the entries ahead of it take their units first. Returns
-- for how many ms the waiter is held back, or nil if enough units remain for the waiter.
local function holdBackTime(list, waiter, lock)
    local free = lock.free
    -- A waiter that may pass the first blocker also passes later blockers and unlisted clients.
    local passes = false
    local place = 1
    while list[place] ~= waiter.entry do
        local entry = entryAt(list, place)
        local units = unitsOf(entry.want)
        local wait
        if entry.id == unlistedId then
            if not passes then
                local checkIn = advanceUnlisted(list, waiter, lock, entry, free)
                if not checkIn then
                    removeUnlisted(list, waiter, place)
                    place = place - 1
                elseif not waiter.isLastTry then
                    free = free - unitsForUnlisted(waiter, lock, units)
                    if free < waiter.units then
                        wait = checkIn
                    end
                end
            end
        elseif units > free then
            markBlocking(entry, waiter.now)
            if not passes then
                wait = waitForBlocker(list, waiter, lock, entry)
                passes = not wait
            end
        elseif not waiter.isLastTry or entry.roundTrip <= grace then
            -- The earlier client goes first. The exception is a call's last attempt, which must
            -- not fail at a free lock because a slow client, such as a poller, is ahead.
            notify(list, entry, waiter.now)
            free = free - units
            if free < waiter.units then
                wait = timeToAnswer(entry, waiter.now, lock.free)
            end
        end
        place = place + 1
        if wait then
            markBlockersFrom(list, waiter, lock, place)
            return math.max(wait, 1)
        end
    end
    return nil
end

-- The waiter is first, but an unlisted client was quicker to take the released lock. If that goes
-- on for a grace period, the waiter moves behind the clients with a shorter round trip. These
-- clients could win such a race, and would otherwise starve behind the waiter.
local function recordLostRace(list, waiter)
    local header = list.header
    if header.losingSince == 0 then
        header.losingSince = waiter.now
    end
    if waiter.now - header.losingSince <= grace then
        return
    end
    for place = #list, 2, -1 do
        local entry = entryAt(list, place)
        if entry.id ~= unlistedId and entry.roundTrip + 1 < waiter.roundTrip then
            table.remove(list, 1)
            waiter.entry.number = entry.number + 1
            insertEntry(list, waiter.entry)
            list.orderChanged = true
            return
        end
    end
end

-- Updates the list when too few units are free for the waiter. Redis has no timers, so only
-- attempts can notice dead clients, lost races and the end of the unlisted clients' turn.
local function updateWhileBusy(list, waiter, lock)
    local header = list.header
    local first = entryAt(list, 1)
    if waiter.atPlainSemaphore and header.turnEnds == 0 and waiter.releasedAt + 1 >= header.turnBegan then
        if countUnlisted(list, waiter) > 0 then
            -- Unlisted clients took the released permits out of turn. For the length of a turn,
            -- all listed clients now race for each release too.
            header.openUntil = waiter.now + waiter.turnLength
        end
    end
    local oneReleaseSuffices = waiter.wantsLock or waiter.units == 1
    local isTakenAgain = lock.free == 0 and waiter.releasedAt > header.turnBegan and not lock.sharesChannel
    if first == waiter.entry and oneReleaseSuffices and isTakenAgain then
        recordLostRace(list, waiter)
    elseif waiter.releasedAt > 0 and waiter.entry.text and not waiter.wasFirst then
        -- No earlier client has reacted to the last release, so those clients may be dead. Check
        -- them now: if Java takes the lock after each release, no attempt ever finds the lock free.
        removeSilent(list, waiter, lock.free)
        local ahead = firstListed(list)
        if ahead ~= waiter.entry then
            notify(list, ahead, waiter.now)
        end
    end
    if first.id == unlistedId then
        local checkIn = advanceUnlisted(list, waiter, lock, first, lock.free)
        if not checkIn then
            removeUnlisted(list, waiter, 1)
        end
    end
end
