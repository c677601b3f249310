-- Gives a fair lock from an owner straight to the next waiter, which is one of the same client.
--
-- KEYS[1]  lock      hash of the lock
-- KEYS[2]  queue     list of the owners that wait, the next one first
-- KEYS[3]  timeouts  sorted set of the same owners, by the time when each is dead
-- KEYS[4]  latch     set when this request was settled: then it must not take effect any more
-- KEYS[5]  deferred  the moves of the times of death that grants have put off
-- ARGV[1]  from      field of the owner that releases; it must hold the lock
-- ARGV[2]  to        field of the owner that acquires; it must be the first in the queue
-- ARGV[3]  lease     milliseconds until the lock expires by itself
-- ARGV[4]  wait      milliseconds for which the new owner counted as alive in the queue
-- ARGV[5]  strict    1: a read/write lock counts as not held; 0: no check
-- reply    list      handed off: to holds the lock once; the list has the next waiter, if any
-- reply    0         from does not hold the lock, or another waiter is first; the lock is as before
--
-- Nothing is published, and the key is at no time gone: the lock was never free.

--- @include fair/fragments/live_head.lua
--- @include fair/fragments/move_deaths.lua
--- @include fair/fragments/advance.lua
--- @include fragments/pass_hold.lua
--- @include fragments/now.lua
local from, to, lease, wait, strict = ARGV[1], ARGV[2], ARGV[3], tonumber(ARGV[4]), ARGV[5] == '1'

local head, death = liveHead(now)
local found = redis.call('hmget', KEYS[1], from, 'mode')
if head ~= to or not found[1] or strict and found[2] or redis.call('exists', KEYS[4]) == 1 then
    return 0
end
passHold(from, to, lease)
dropHead(to)
if death then
    advance(now, wait, death)
end
return redis.call('lrange', KEYS[2], '0', '0')
