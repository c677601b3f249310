-- The wait list's time limits, in milliseconds, and the waiter that sends this request.

-- The grace period: for this long, a free lock is kept for the client whose turn it is.
local grace = 30
-- A waiter that needs more units than are free is notified after this much silence, to check that
-- it is alive. The waiter then has the same time to answer.
local stall = 500
-- A waiter that needs more units than are free first holds back later waiters for this long.
local patience = 2000

-- Returns the number of units that an entry's field want stands for.
local function unitsOf(want)
    if want == 'r' then
        return oneReader
    end
    return tonumber(want) or wholeLock
end

-- Parses the argument terms, which Go makes of lua.LineTerms, and reads the server's clock.
-- An example is "0r CLIENT:plain w 0 12 1 50 10000 2 PUBLISH": a digit for the fast path, a letter
-- for each flag that is set, and then the values that are named below.
-- Returns the waiter, or nil if the server does not let scripts call TIME.
local function readWaiter()
    local time = redis.pcall('time')
    if type(time) ~= 'table' or not time[2] then
        return nil
    end
    local flags, id, want, number, age, roundTrip, turnLength, retryWithin, sinceRelease, commands =
        terms:match('^%d(%a*) (%S+) (%w+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+) (.*)$')
    local nowMicros = time[1] * 1000000 + time[2]
    local units = unitsOf(want)
    local waiter = {
        nowMicros = nowMicros,
        now = math.floor(nowMicros / 1000),
        id = id,
        want = want,
        units = units,
        wantsLock = units >= oneReader, -- false if the waiter wants permits
        number = tonumber(number), -- the number of the waiter's entry, from an earlier reply; or 0
        age = tonumber(age), -- for how many ms the call has waited
        roundTrip = tonumber(roundTrip), -- ms that the client needs to react to a message
        turnLength = tonumber(turnLength), -- ms that each unlisted client gets as its turn
        retryWithin = tonumber(retryWithin), -- the waiter tries again within this many ms
        commands = commands, -- how to publish: PUBLISH, SPUBLISH, both, or empty
        polls = commands == '', -- the waiter of a spin lock receives no messages
        releasedAt = 0, -- when the lock was released, if the waiter has heard so since its last try

        isGuest = flags:find('g'), -- the waiter respects the order, but gets no stored entry
        isLastTry = flags:find('l'), -- the call has no time for another attempt
        afterOwnTurn = flags:find('t'), -- this client has just released the lock
        releaseWasHeard = flags:find('c'), -- another client received this client's release message
        mustYield = flags:find('b'), -- this client keeps retaking the lock, so pollers must get a chance
        atPlainSemaphore = flags:find('s'), -- the permits have no total, no lease and no holder
        checksForWriter = flags:find('w'), -- this reader must check whether an unlisted writer waits
    }
    local heardRelease = flags:find('r')
    if heardRelease then
        waiter.releasedAt = waiter.now - waiter.roundTrip - sinceRelease
    end
    return waiter
end
