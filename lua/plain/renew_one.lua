-- Renews the lease of one lock if its owner still holds it.
--
-- KEYS[1]  lock   the lock's hash
-- ARGV[1]  lease  the lock's minimum TTL in milliseconds
-- ARGV[2]  strict 1: if the key is a read/write lock, the owner does not count as its holder; 0: no check
-- ARGV[3]  prefix the first part of the owner's field
-- ARGV[4]  rest   the rest of the owner's field
-- reply    list   {1}: renewed; {0, 1}: the owner no longer holds the lock
--
-- This is the script renew for a single lock. Some proxies reject renew, because they accept only
-- literal key indexes.
--
-- Java: Redisson sees only a longer TTL, as after a renewal by its own watchdog.

local lease, strict, owner = tonumber(ARGV[1]), ARGV[2] == '1', ARGV[3] .. ARGV[4]

local found = redis.pcall('hmget', KEYS[1], owner, 'mode')
if found.err and not found.err:find('WRONGTYPE', 1, true) then
    return found
end
if not found[1] or strict and found[2] then
    return {0, 1}
end
if redis.call('pttl', KEYS[1]) < lease then
    redis.call('pexpire', KEYS[1], ARGV[1])
end
return {1}
