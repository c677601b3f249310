-- countOurs counts the consecutive Redlatch waiters at the front of a list. Redlatch's thread ids
-- are just above 2^62, so they have 19 digits and begin with 46116.
local function countOurs(waiters)
    for i = 1, #waiters do
        if waiters[i]:sub(-20, -15) ~= ':46116' then
            return i - 1
        end
    end
    return #waiters
end

-- advance reduces all queue deadlines after the head got the lock. at is the current time, waited
-- is the head's wait time, and died is the head's deadline. Needs fair/fragments/move_deaths.lua.
--
-- The reduction is the unused part of the head's wait time. Redisson subtracts the whole wait time,
-- which can at once expire a waiter that joined late with a short wait time.
--
-- A reduction costs one command for each waiter. So if the next n waiters are Redlatch's, and n is
-- at least 32, the reductions of n / 16 grants are summed in KEYS[deferred] and applied together.
-- This is safe, because a deadline that is too late drops no waiter. Redisson does not know that
-- key, but the sum is applied long before a Java waiter reaches the head.
local function advance(at, waited, died)
    local deferred, taken = readDeferred()
    local late = math.min(waited + (deferred and deferred.late or 0), died - at)
    local grants = deferred and deferred.grants or 0
    -- first is the earliest deadline. It is read only if this grant may postpone its reduction.
    local first = grants > 0 and tonumber(redis.call('zrange', KEYS[3], '0', '0', 'withscores')[2])
    if not first then
        -- Delete the sum before applying it, so that a failed script never causes a double
        -- reduction.
        if deferred then
            redis.call('del', KEYS[deferred])
        end
        local waiters = moveDeaths(-late)
        -- Decide how many grants share the next reduction. Postpone nothing if the queue is short,
        -- or if the key for the sum holds other data.
        grants = #waiters >= 32 and (deferred or not taken) and math.floor(countOurs(waiters) / 16) or 0
        if grants < 2 then
            return
        end
        first, died, late = tonumber(redis.call('zscore', KEYS[3], waiters[1])), died - late, 0
    end
    local text = string.format('%.0f %.0f %.0f', late, grants - 1, math.max(first - died, 0))
    redis.call('set', KEYS[deferred], text, 'px', string.format('%.0f', math.max(first - at, 1)))
end
