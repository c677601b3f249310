-- Unlisted clients, such as Java's, wait for the lock without using the wait list. They share one
-- entry. When that entry is first, the listed clients leave the lock free for them. The entry's
-- field want is the number of these clients, or 0 if they can't be counted because they poll or
-- subscribe at another server. Its field notifiedAt says since when the lock is free for them.

-- Returns the state of the unlisted clients. The states follow in this order, and each of the last
-- three states can lead back to the first:
--
--   absent   They have no entry. A waiter that enters the list counts them, and adds the entry.
--   queued   Their entry waits until it is first and the lock is released.
--   offered  Their turn has begun. If the lock stays free for a grace period, they count as idle.
--   using    They have taken the lock. The entry stays until their turn is over, or until the lock
--            stays free for a grace period.
local function unlistedState(header)
    if header.hasEntry == 0 then
        return 'absent'
    elseif header.turnEnds == 0 then
        return 'queued'
    elseif header.tookLock == 0 then
        return 'offered'
    end
    return 'using'
end

-- Returns how many clients of this server subscribe to the lock's channel. The count is the reply
-- to a message that wakes no blocked thread of Redisson: "2" for a lock, and "0" for permits.
local function countSubscribers(waiter)
    if waiter.polls then
        return 0
    end
    local message = '0'
    if waiter.wantsLock then
        message = '2'
    end
    local sharded = 0
    local plain = 0
    if waiter.commands ~= 'PUBLISH' then
        sharded = redis.pcall('spublish', KEYS[channel], message)
    end
    if waiter.commands ~= 'SPUBLISH' then
        plain = redis.pcall('publish', KEYS[channel], message)
    end
    return receivers(sharded, plain) or 0
end

-- Returns the number of unlisted clients that are not known to be idle. An unlisted client
-- subscribes to the lock's channel, but not to the list's channel. Redis is asked once in a run.
local function countUnlisted(list, waiter)
    local header = list.header
    if not list.unlistedCount then
        list.unlistedCount = 0
        local all = countSubscribers(waiter)
        if all > 0 then
            local listed = publishToList(waiter.commands, '') or all
            list.unlistedCount = math.max(all - listed, 0)
        end
        if waiter.now < header.idleUntil then
            header.idleCount = math.min(header.idleCount, list.unlistedCount)
        else
            header.idleCount = 0
        end
    end
    return list.unlistedCount - header.idleCount
end

-- Reports whether a waiter that enters the list must look for unlisted clients first.
local function mustCountUnlisted(list, waiter, lock)
    local header = list.header
    if lock.sharesChannel and waiter.now < header.idleUntil then
        -- Clients that wait for other values of a grouped lock subscribe and leave all the time.
        -- So a new subscriber is no reason for a new turn.
        return false
    elseif waiter.want == 'r' and not waiter.releaseWasHeard then
        -- While only readers hold the lock, any client that waits must be a writer.
        local readersHold = lock.free ~= 0 and lock.free ~= wholeLock
        return readersHold and waiter.checksForWriter
    elseif waiter.atPlainSemaphore and waiter.now < math.max(header.countAt, header.openUntil) then
        return false
    elseif waiter.units > lock.free or waiter.releaseWasHeard or waiter.mustYield then
        return true
    end
    -- The lock is free. A client that has just released it looks only if a wait list exists,
    -- which shows recent contention.
    return waiter.afterOwnTurn and list.storedHeader ~= nil
end

-- Returns how many unlisted clients go ahead of a waiter that enters the list. Returns 0 to give a
-- turn to clients that can't be counted, and nil if the unlisted clients need no entry.
local function unlistedAhead(list, waiter, lock)
    local header = list.header
    if unlistedState(header) ~= 'absent' or not mustCountUnlisted(list, waiter, lock) then
        return nil
    end
    local count = countUnlisted(list, waiter)
    if count > 0 then
        return count
    elseif not waiter.afterOwnTurn or waiter.now < header.idleUntil then
        return nil
    end
    local expectsUncounted = header.hasUncounted == 1 and not waiter.polls
    if expectsUncounted or waiter.mustYield then
        return 0
    end
    return nil
end

-- Records that a turn begins. If unlisted clients have been taking the lock ahead of the first
-- waiter, that time is added to their lead, which shortens their next turns.
local function beginTurn(header, now)
    if header.losingSince > 0 then
        header.lead = header.lead + math.max(now - header.losingSince, 0)
    end
    header.turnBegan = now
    header.losingSince = 0
end

-- Begins the turn of count unlisted clients, which moves them from queued to offered. Returns false
-- if they get no turn, because they have left or because their lead is over half of the turn.
local function offerTurn(list, waiter, lock, count)
    local header = list.header
    beginTurn(header, waiter.now)
    local turns = math.max(count, 1)
    local lead = header.lead
    if lock.hasSeveralHolders then
        -- Listed clients hold other permits at the same time. So the unlisted clients keep their
        -- entry until each listed client has had a turn too.
        turns = turns + #list - 1
        lead = 0
    end
    local length = turns * math.min(waiter.turnLength, patience)
    lead = math.min(lead, 3 * length) -- a long lead costs the unlisted clients three turns at most
    header.turnEnds = waiter.now + length - lead
    header.tookLock = 0
    header.lead = math.max(lead - length, 0)
    if 2 * lead > length then
        return false
    end
    return count == 0 or countUnlisted(list, waiter) > 0
end

-- Records since when an entry that needs more units than are free delays smaller requests.
local function markBlocking(entry, now)
    if entry.blocksSince == 0 then
        entry.blocksSince = now
    end
end

-- Readers hold the lock, so an unlisted client that waits is a writer. Returns for how many ms a
-- new reader must wait for that writer, or nil if the writer has left or has used up its time.
local function waitForUnlistedWriter(list, waiter, entry)
    markBlocking(entry, waiter.now)
    local waited = math.abs(waiter.now - entry.blocksSince)
    local mustCheck = waiter.checksForWriter or waited >= patience
    if mustCheck and countUnlisted(list, waiter) <= 0 then
        return nil
    elseif waited < patience then
        return math.min(math.max(grace, waited / 2), patience - waited)
    end
    -- The subscriber may never want the lock, so readers ignore it for the next five seconds.
    list.header.idleCount = list.unlistedCount
    list.header.idleUntil = waiter.now + 5000
    return nil
end

-- Records that count unlisted clients did not take the lock in their turn.
local function markIdle(list, waiter, count)
    local header = list.header
    header.idleCount = header.idleCount + count
    header.hasUncounted = 0
    -- Redis keeps the list until idleUntil, and attempts cost more while a list exists. So the
    -- field is set only if another client uses the lock too.
    local isAlone = count == 0 and #list <= 2 and placeOf(list, waiter.id)
    if not isAlone then
        header.idleUntil = waiter.now + 15 * grace -- so idle clients waste one grace period in sixteen
    end
end

-- Updates the state of the unlisted clients' entry. free is the number of units that earlier
-- entries leave over. Returns in how many ms the waiter should check again, or nil if the caller
-- must remove the entry.
local function advanceUnlisted(list, waiter, lock, entry, free)
    local header = list.header
    local now = waiter.now
    local count = unitsOf(entry.want)
    local isFree = free >= 1
    if waiter.wantsLock then
        isFree = free >= wholeLock
    end
    if unlistedState(header) == 'queued' then
        if not isFree and waiter.units <= lock.free then
            return waitForUnlistedWriter(list, waiter, entry)
        elseif not isFree and waiter.releasedAt <= header.turnBegan then
            return grace -- the previous holder has not released the lock yet
        elseif not offerTurn(list, waiter, lock, count) then
            return nil
        end
    end

    -- An unlisted client has used the turn if the lock is taken, or was released during the turn.
    local releasedInTurn = waiter.releasedAt > header.turnBegan and not lock.sharesChannel
    if releasedInTurn or not isFree then
        header.tookLock = 1
        header.hasUncounted = 0
        if count == 0 then
            header.hasUncounted = 1
        end
        entry.notifiedAt = 0
    end

    local left = math.huge
    if isFree then
        if entry.notifiedAt == 0 then
            entry.notifiedAt = now
        end
        left = grace - math.abs(now - entry.notifiedAt)
        if count == 0 then -- uncounted clients may not exist, so they get half a grace period
            left = left - grace / 2
        end
    end
    if unlistedState(header) == 'using' then
        if now < header.turnBegan then -- the server's clock has gone back
            return nil
        end
        left = math.min(left, header.turnEnds - now)
    elseif left <= 0 then
        markIdle(list, waiter, count)
    end

    if left <= 0 then
        return nil
    elseif isFree then
        -- The waiter checks twice in a grace period, or it could miss a short hold entirely.
        return math.min(left, grace / 2)
    end
    return left
end

local function removeUnlisted(list, waiter, place)
    removeEntry(list, place)
    list.header.hasEntry = 0
    list.header.turnEnds = 0
    if waiter.atPlainSemaphore then
        -- Reserve the next turnLength ms for the listed clients. Otherwise the unlisted clients
        -- would get a new turn after each single grant, because such permits have no hand-offs.
        list.header.countAt = waiter.now + waiter.turnLength
    end
end
