-- One attempt under the rules of the wait list: enter the list, decide, try, and record the result.

-- Returns for how many ms the waiter is held back, or nil if the wrapped script may run.
local function decide(list, waiter, lock)
    if waiter.units > lock.free then
        updateWhileBusy(list, waiter, lock)
        return nil -- the wrapped script refuses a busy lock itself, and replies with the lock's TTL
    elseif lock.alreadyGranted then
        return nil
    elseif waiter.atPlainSemaphore and waiter.isLastTry then
        return nil -- a call must not fail for earlier requests that may never get enough permits
    end
    removeSilent(list, waiter, lock.free)
    return holdBackTime(list, waiter, lock)
end

-- Reports whether another call of the waiter's client holds the lock. A holder's field is
-- "client:thread". A ticket belongs to no running call; its negative thread id does not match.
local function isHeldByOwnClient(waiter, lock)
    return lock.holder and lock.holder:match('^([^:]*):%d') == waiter.id:match('^[^:]*')
end

-- Calls attempt unless the wait list holds the waiter back, and returns the script's reply.
-- readState(waiter) returns a table that describes the lock:
--
--   free               the number of free units
--   ttl                in how many ms a lease expires and frees more units, or -1
--   holder             the field of the only holder, if that is known
--   hasSeveralHolders  true if other clients can hold permits at the same time as the waiter
--   sharesChannel      true if releases and subscribers may concern other values of a grouped lock
--   alreadyGranted     set if an earlier request of this call took the permits, but lost its reply
local function attemptInOrder(readState)
    local waiter = readWaiter()
    if not waiter then
        return attempt()
    end
    local list = readList(frontLength, waiter.number)
    if not list then
        return attempt()
    end
    local lock = readState(waiter)
    local place
    if not waiter.isGuest then
        place = placeOf(list, waiter.id)
    end
    if not place and isHeldByOwnClient(waiter, lock) then
        -- The waiter needs no entry yet: its client may hand the lock to it directly.
        return attempt()
    end

    enter(list, waiter, lock, place)
    local heldBackFor = decide(list, waiter, lock)
    local reply
    if not heldBackFor then
        reply = attempt()
        if type(reply) == 'table' and reply.err then
            return reply
        elseif isGrant(reply) then
            if list.storedHeader or #list > 1 then
                -- The waiter has the lock now, so an error in the list must not replace the reply.
                pcall(function()
                    record(list, waiter, readState(waiter), true)
                end)
            end
            return reply
        elseif not waiter.wantsLock and waiter.units <= lock.free then
            -- The permits looked free but were refused: an older version of Redlatch has reserved
            -- them, or they have not expired by the client's clock. They count as taken here, or
            -- the waiters would notify each other in a tight loop.
            lock = {free = 0, ttl = reply[3] or -1}
        end
    end

    local succeeded, role = pcall(record, list, waiter, lock, false)
    if not succeeded or not role then
        -- A list that can't be written would keep dead clients' entries, so its order is ignored.
        if heldBackFor then
            return attempt()
        end
        role = '+'
    end
    return {'line', digits(waiter.entry.number), role, math.ceil(heldBackFor or 0), reply}
end
