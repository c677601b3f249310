-- keepKeys keeps the counter KEYS[1] and the sorted set KEYS[4] from expiring before a lease does.
-- Otherwise a client could recreate the semaphore, and grant a held permit again. "ends" is the
-- lease's expiry time, or 0, and "at" is the current time. The result is the keys' TTL as text, or
-- nil if they have no TTL. Needs fragments/exact.lua.
--
-- If idle is positive, the keys expire idle milliseconds after the longest lease of any holder.
-- While a permit with an unlimited lease is held, such keys have no TTL.
local function keepKeys(ends, at, idle)
    -- A lease is unlimited if its score is Redisson's value "never", or is negative after an
    -- overflow.
    local never, ttl = 922337203685477, redis.call('pttl', KEYS[1])
    if idle > 0 then
        local first = tonumber(redis.call('zrange', KEYS[4], '0', '0', 'withscores')[2]) or 0
        local last = math.max(tonumber(redis.call('zrange', KEYS[4], '-1', '-1', 'withscores')[2]) or 0, ends)
        ttl = first >= 0 and last < never and math.max(last - at, 0) + idle or -1
        if ttl < 0 then
            redis.call('persist', KEYS[1])
        end
    elseif ttl >= 0 then
        ttl = math.max(ttl, ends < never and ends - at or 0, 1)
    end
    if ttl >= 0 then
        redis.call('pexpire', KEYS[1], exact(ttl))
        redis.call('pexpire', KEYS[4], exact(ttl))
        return exact(ttl)
    end
    -- The counter has no TTL, so the sorted set must not expire either. The two keys can differ
    -- because Redisson's addPermits removes only the counter's TTL.
    if redis.call('pttl', KEYS[4]) >= 0 then
        redis.call('persist', KEYS[4])
    end
end
