-- Sets the count and the lease of an owner's read holds: for an entry, or an extension.
--
-- KEYS[1]  lock    hash of the lock
-- KEYS[2]  marker  lives as long as the owner's read holds
-- KEYS[3]  latch   set when this request was settled: then it must not take effect any more
-- ARGV[1]  lease   milliseconds until the last of the holds expires by itself
-- ARGV[2]  owner   field of the owner
-- ARGV[3]  count   hold count of the owner from now on
-- ARGV[4]  strict  1: a lock without a mode counts as not held; 0: no check
-- reply    1       done
-- reply    0       the owner does not hold the read side any more; nothing was changed
--
-- The lock itself gets a shorter lease only when nobody else is in it.

local lease, owner, count, strict = ARGV[1], ARGV[2], ARGV[3], ARGV[4] == '1'

local found = redis.call('hmget', KEYS[1], owner, 'mode')
if not found[1] or strict and not found[2] or redis.call('exists', KEYS[3]) == 1 then
    return 0
end
-- First what needs no memory: a server that has none left refuses only a script's first write.
redis.call('pexpire', KEYS[2], lease)
redis.call('set', KEYS[2], '1', 'px', lease)
redis.call('hset', KEYS[1], owner, count)
local alone = found[2] == 'read' and redis.call('hlen', KEYS[1]) == 2
if alone or redis.call('pttl', KEYS[1]) < tonumber(lease) then
    redis.call('pexpire', KEYS[1], lease)
end
return 1
