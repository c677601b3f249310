-- This fragment gives unlisted clients their share of the lock. Unlisted clients, such as Java's,
-- wait for the lock without using the wait list. So the script adds one entry that represents them
-- all. When that entry is first, they get a "turn": the clients in the list leave the lock to them.
--
-- Three fields have a special meaning in that entry. `want` is the number of unlisted clients, or 0
-- if they can't be counted because they poll or subscribe at another server. notifiedAt is the time
-- since which the lock has been left free for them, and roundTrip is the limit of that "pause".

-- Returns the state of the unlisted clients. The state advances in the order below, and goes back
-- to absent whenever their entry is removed.
--
--   absent   They have no entry. A waiter that enters the list counts them, and adds the entry.
--   queued   Their entry waits until it is first and the lock is released.
--   offered  Their turn has begun. If the lock stays free for a whole pause (see advancePause),
--            they lose the entry, and count as idle.
--   using    They have taken the lock. The entry stays until their turn is over, or until the lock
--            stays free for a whole pause.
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

-- Returns how many clients of this server subscribe to the lock's channel. To count them, the
-- function publishes a message, and reads the number of receivers. The message ("2" for a lock, "0"
-- for permits) is chosen so that it wakes no blocked thread of Redisson.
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

-- Returns the number of unlisted clients: clients that subscribe to the lock's channel, but not to
-- the list's channel. Idle clients, which recently did not take the lock in their turn, are
-- subtracted. The subscribers are counted only once in each run of the script.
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

-- Reports whether the script must check for unlisted clients (such as Java) before it adds the
-- waiter to the list.
local function mustCountUnlisted(list, waiter, lock)
    local header = list.header
    if lock.sharesChannel and waiter.now < header.idleUntil then
        -- A grouped lock locks sets of values, and all sets share one channel. So a subscriber may
        -- want different values than this waiter, and such subscribers come and go all the time.
        -- The unlisted clients did not use their last turn, so offer them no new turn before
        -- idleUntil, even if there are new subscribers.
        return false
    elseif waiter.want == 'r' and not waiter.releaseWasHeard then
        -- A new reader yields only to writers. While readers hold the lock, any waiting client is a
        -- writer. So the unlisted clients are counted only then, if the request asks for the check.
        local readersHold = lock.free ~= 0 and lock.free ~= wholeLock
        return readersHold and waiter.checksForWriter
    elseif waiter.atPlainSemaphore and waiter.now < math.max(header.countAt, header.openUntil) then
        return false
    elseif waiter.units > lock.free or waiter.releaseWasHeard or waiter.mustYield then
        return true
    end
    -- The lock is free. Count only if this client has just released the lock and a wait list
    -- exists, which shows that other clients wanted the lock recently.
    return waiter.afterOwnTurn and list.storedHeader ~= nil
end

-- Returns how many unlisted clients (such as Java) go ahead of a new waiter, or nil if no entry
-- must be added for them. 0 means that none were counted, but that an entry is still needed:
-- clients that poll, or subscribe at another server, may be waiting.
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

-- Records that a turn begins: a client in the list got the lock, or the lock is now left to the
-- unlisted clients. If unlisted clients have been taking the lock out of turn, that time is added
-- to header.lead, which offerTurn subtracts from their next turns.
local function beginTurn(header, now)
    if header.losingSince > 0 then
        header.lead = header.lead + math.max(now - header.losingSince, 0)
    end
    header.turnBegan = now
    header.losingSince = 0
end

-- Begins the unlisted clients' turn, the period in which the lock is left to them. count is the
-- number of these clients. Returns false if the turn must be skipped: they no longer wait, or they
-- have already held the lock out of turn (header.lead) for over half of the turn's length.
local function offerTurn(list, waiter, lock, count)
    local header = list.header
    beginTurn(header, waiter.now)
    local turns = math.max(count, 1)
    local lead = header.lead
    if lock.hasSeveralHolders then
        -- Lengthen the unlisted clients' turn by one turnLength for each other entry. They do not
        -- have the semaphore to themselves: clients in the list hold other permits meanwhile.
        turns = turns + #list - 1
        lead = 0
    end
    local length = turns * math.min(waiter.turnLength, patience)
    lead = math.min(lead, 3 * length) -- holding the lock out of turn costs at most three turns
    header.turnEnds = waiter.now + length - lead
    header.tookLock = 0
    header.lead = math.max(lead - length, 0)
    if 2 * lead > length then
        return false
    end
    return count == 0 or countUnlisted(list, waiter) > 0
end

-- Records when an entry began to block smaller requests, as a waiting writer blocks new readers.
-- Only the first call sets the time.
local function markBlocking(entry, now)
    if entry.blocksSince == 0 then
        entry.blocksSince = now
    end
end

-- Records that count unlisted clients did not take the lock, although the clients in the list
-- waited cost ms for them. Idle clients get no turn for ten times that cost. The time has a cap,
-- because subscribers are only counted: a client that really waits can be mistaken for an idle one.
local function markIdle(list, waiter, count, cost)
    local header = list.header
    header.idleCount = header.idleCount + count
    header.hasUncounted = 0
    -- Set no time if the waiter is the lock's only known user: idleUntil keeps the list in Redis,
    -- and attempts are slower while a list exists.
    local isAlone = count == 0 and #list <= 2 and placeOf(list, waiter.id)
    if not isAlone then
        header.idleUntil = waiter.now + math.min(math.max(10 * cost, 450), 5000)
    end
end

-- Returns how many ms a new reader must wait for an unlisted writer (such as Java's). Returns nil
-- if the writer has left, or has already blocked readers for 2 s (patience). The function is called
-- while readers hold the lock, so a waiting unlisted client is taken for a writer.
local function waitForUnlistedWriter(list, waiter, entry)
    markBlocking(entry, waiter.now)
    local waited = math.abs(waiter.now - entry.blocksSince)
    local mustCheck = waiter.checksForWriter or waited >= patience
    if mustCheck and countUnlisted(list, waiter) <= 0 then
        return nil
    elseif waited < patience then
        return math.min(math.max(grace, waited / 2), patience - waited)
    end
    -- The supposed writer may be a subscriber that never takes the lock.
    markIdle(list, waiter, countUnlisted(list, waiter), waited)
    return nil
end

-- Returns for how many ms at most the waiter leaves a free lock to count unlisted clients.
local function longestPause(waiter, lock, count)
    if count == 0 then
        return grace / 2 -- no subscriber was counted, so maybe no client waits
    elseif waiter.units ~= wholeLock or lock.sharesChannel then
        return grace
    end
    -- Hand-offs never free the lock, so the pause is a distant or throttled client's only chance.
    -- A waiter with short turns frees the lock often, and would lose too much by a long pause.
    return math.min(math.max(2 * waiter.turnLength, grace), 100)
end

-- Begins or continues the pause in which the lock stays free for the unlisted clients. Returns the
-- ms until the pause must be checked again, or 0 if it is over.
local function advancePause(list, waiter, lock, entry)
    local count = unitsOf(entry.want)
    if entry.notifiedAt == 0 then
        entry.notifiedAt = waiter.now
    end
    -- The longest pause of any waiter applies. Otherwise a waiter with short turns would end the
    -- pause that a busy waiter owes.
    local pause = math.max(entry.roundTrip, longestPause(waiter, lock, count))
    entry.roundTrip = pause

    -- Beyond the grace period, the pause needs a subscriber, and a waiter that has time left.
    local shortest = math.min(pause, grace)
    local freeFor = math.abs(waiter.now - entry.notifiedAt)
    if freeFor < shortest then
        return shortest - freeFor
    elseif freeFor < pause and not waiter.isLastTry and countUnlisted(list, waiter) > 0 then
        return pause - freeFor
    end

    if unlistedState(list.header) == 'offered' then
        -- The cost is only the pause, also if the waiter has checked late. If the time for which
        -- readers were held back counted, one missed pause would shut a writer out for seconds.
        markIdle(list, waiter, count, math.min(freeFor, pause))
    end
    return 0
end

-- Begins, continues or finishes the turn of the unlisted clients (see unlistedState). entry is
-- their entry, and free is the number of units that earlier entries leave over. Returns in how many
-- ms the waiter should check again, or nil if the caller must remove the entry.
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
        left = advancePause(list, waiter, lock, entry)
    end
    if unlistedState(header) == 'using' then
        if now < header.turnBegan then -- the server's clock has gone back
            return nil
        end
        left = math.min(left, header.turnEnds - now)
    end

    if left <= 0 then
        return nil
    elseif isFree then
        -- Check twice in each grace period. Otherwise an unlisted client could take and release the
        -- lock between two checks, and would wrongly count as idle.
        return math.min(left, grace / 2)
    end
    return left
end

local function removeUnlisted(list, waiter, place)
    removeEntry(list, place)
    list.header.hasEntry = 0
    list.header.turnEnds = 0
    if waiter.atPlainSemaphore then
        -- Reserve the next turnLength ms for the clients in the list. At this kind of semaphore, a
        -- client can't pass permits directly to its next waiter, so its turn is a single grant.
        -- Without this pause, the unlisted clients would get a whole turn after each such grant.
        list.header.countAt = waiter.now + waiter.turnLength
    end
end
