-- Makes the counter KEYS[1] and the sorted set KEYS[4] outlive a lease: a semaphore that ended
-- before could be set anew, and give the permit out again. ends is the score of that lease, or 0.
-- Needs exact. Returns the TTL of the keys as text, or nil if they have none.
--
-- With an idle time, the keys end that long after the last lease of anybody. They have no TTL while
-- a permit is out that never ends.
local function keepKeys(ends, at, idle)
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
    if redis.call('pttl', KEYS[4]) >= 0 then -- Java's addPermits removes the TTL of the counter only
        redis.call('persist', KEYS[4])
    end
end
