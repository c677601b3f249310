-- keepKeys keeps the counter KEYS[1] and the sorted set KEYS[4] from expiring before a lease does.
-- Otherwise a client could recreate the semaphore, and grant a held permit again. "ends" is the
-- expiry time of the lease that the caller is about to set, or 0 if there is none. "at" is the
-- current time. The result is the keys' TTL as text, or nil if they have no TTL. Needs
-- fragments/exact.lua.
--
-- If idle is positive, both keys expire idle milliseconds after all leases have expired. So the
-- keys then have no TTL while a permit that never expires is held.
local function keepKeys(ends, at, idle)
    -- Redisson gives the score "never" to a permit that never expires. A negative score is an
    -- expiry time that overflowed in Java, and such a permit never expires either.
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
