-- Keeps a fair lock for a while after its release: it gives the lock to an owner that nobody uses.
--
-- KEYS[1]  lock      hash of the lock
-- KEYS[2]  queue     list of the owners that wait, the next one first
-- KEYS[3]  timeouts  sorted set of the same owners, by the time when each is dead
-- KEYS[4]  latch     set when this request was settled: then it must not take effect any more
-- ARGV[1]  from      field of the owner that releases; it must hold the lock
-- ARGV[2]  to        field that no client uses for a hold
-- ARGV[3]  lease     milliseconds until the lock expires by itself
-- ARGV[4]  strict    1: a read/write lock counts as not held; 0: no check
-- reply    -1 queue  from does not hold the lock any more; the waiters to wake follow
-- reply    0 queue   kept; the waiters to wake follow
--
-- The lock may now end earlier than the waiters were told, and no message comes then. So the caller
-- wakes them, and they learn the new TTL. All must know it: the head can give up before the end.
-- They are also woken if from holds nothing: this can be the repetition after a lost reply.

--- @include fair/fragments/live_head.lua
--- @include fragments/pass_hold.lua
--- @include fair/fragments/now_or_zero.lua
local from, to, lease, strict = ARGV[1], ARGV[2], ARGV[3], ARGV[4] == '1'

if redis.call('exists', KEYS[4]) == 1 then
    return {-1}
end
local found = redis.call('hmget', KEYS[1], from, 'mode')
local outcome = -1
if found[1] and not (strict and found[2]) then
    liveHead(nowOrZero()) -- drops the dead ones
    passHold(from, to, lease)
    outcome = 0
end
local reply = redis.call('lrange', KEYS[2], '0', '-1')
table.insert(reply, 1, outcome)
return reply
