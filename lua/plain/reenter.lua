-- Sets the count and the lease of an owner that holds a plain lock: for an entry, or an extension.
--
-- KEYS[1]  lock    hash of the lock
-- KEYS[2]  latch   set when this request was settled: then it must not take effect any more
-- ARGV[1]  lease   milliseconds until the lock expires by itself
-- ARGV[2]  owner   field of the owner
-- ARGV[3]  count   hold count of the owner from now on
-- ARGV[4]  strict  1: a read/write lock counts as not held; 0: no check
-- reply    1       done
-- reply    0       the owner does not hold the lock any more; nothing was changed

--- @include fragments/set_hold.lua
local lease, owner, count, strict = ARGV[1], ARGV[2], ARGV[3], ARGV[4] == '1'

local found = redis.call('hmget', KEYS[1], owner, 'mode')
if not found[1] or strict and found[2] or redis.call('exists', KEYS[2]) == 1 then
    return 0
end
setHold(owner, count, lease)
return 1
