-- Renews the lease of one lock if its owner still holds it.
--
-- KEYS[1]  lock   the lock's hash
-- ARGV[1]  lease  the lock's new TTL in milliseconds; a longer TTL is kept
-- ARGV[2]  strict 1: treat the lock as not held if its hash is a read/write lock with the same name; 0: skip this check
-- ARGV[3]  prefix the start of the owner's field in the hash; the whole field is prefix followed by rest
-- ARGV[4]  rest   the rest of the owner's field
-- reply    list   the array {1}: renewed; the array {0, 1}: the owner no longer holds the lock
--
-- This is the script renew for a single lock. Some proxies reject renew, because they accept only
-- constant key indexes such as KEYS[1], and not KEYS[i].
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
