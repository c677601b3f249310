-- Gives a plain lock from an owner straight to the next one of the same client.
--
-- KEYS[1]  lock   hash of the lock
-- KEYS[2]  latch  set when this request was settled: then it must not take effect any more
-- ARGV[1]  from   field of the owner that releases; it must hold the lock
-- ARGV[2]  to     field of the owner that acquires
-- ARGV[3]  lease  milliseconds until the lock expires by itself
-- ARGV[4]  strict 1: a read/write lock counts as not held; 0: no check
-- reply    1      handed off: to holds the lock once
-- reply    0      from does not hold the lock any more; nothing was changed
--
-- Nothing is published, and the key is at no time gone: the lock was never free.

--- @include fragments/pass_hold.lua
local from, to, lease, strict = ARGV[1], ARGV[2], ARGV[3], ARGV[4] == '1'

local found = redis.call('hmget', KEYS[1], from, 'mode')
if not found[1] or strict and found[2] or redis.call('exists', KEYS[2]) == 1 then
    return 0
end
passHold(from, to, lease)
return 1
