-- Takes waiters that give up out of the queue of a fair lock.
--
-- KEYS[1]    lock      hash of the lock
-- KEYS[2]    queue     list of the owners that wait, the next one first
-- KEYS[3]    timeouts  sorted set of the same owners, by the time when each is dead
-- KEYS[4]    latch     set when this request was settled: then it must not take effect any more
-- KEYS[5]    note      since when the free lock has waited for its head
-- KEYS[6]    deferred  the moves of the times of death that grants have put off
-- ARGV[1..]  leaving   fields of the owners; after each for how many ms it counted as alive
-- reply      n next    n of them were in the queue; next is the waiter to wake, or empty
--
-- When a waiter leaves, those behind it count as dead sooner: by its wait, but by no more than
-- what it had left after the one before it. When the lock is free and its head leaves, the
-- message to that one is lost: so the caller wakes the new head, as after fair_release.

if redis.call('exists', KEYS[4]) == 1 then
    return {0, ''}
end

--- @include fair/fragments/note.lua
--- @include fair/fragments/move_deaths.lua
--- @include fair/fragments/catch_up.lua
--- @include fragments/now.lua
local queue = redis.call('lrange', KEYS[2], '0', '-1')
local waits = {}
for i = 1, #ARGV, 2 do
    waits[ARGV[i]] = tonumber(ARGV[i + 1])
end

--- @include fair/fragments/remove.lua
return {left, head or ''}
