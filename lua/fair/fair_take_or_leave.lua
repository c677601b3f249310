-- Takes waiters that give up out of the queue of a fair lock, and grants the lock to the first of
-- them if the lock is free and no remaining waiter is ahead of that owner.
--
-- KEYS[1]    lock      hash of the lock
-- KEYS[2]    queue     list of the owners that wait, the next one first
-- KEYS[3]    timeouts  sorted set of the same owners, by the time when each is dead
-- KEYS[4]    latch     tombstone: if it exists, this request must do nothing
-- KEYS[5]    note      since when the free lock has waited for its head
-- KEYS[6]    deferred  the moves of the times of death that grants have put off
-- ARGV[1]    lease     milliseconds until the lock expires by itself
-- ARGV[2..]  leaving   fields of the owners; after each for how many ms it counted as alive
-- reply      list      taken: the first owner's count is 1; the list has the next waiter, if there is one
-- reply      string    not taken: the waiter that the caller must wake, or empty

if redis.call('exists', KEYS[4]) == 1 then
    return ''
end

--- @include fragments/expire.lua
--- @include fair/fragments/note.lua
--- @include fair/fragments/move_deaths.lua
--- @include fair/fragments/catch_up.lua
--- @include fragments/now.lua
local owner = ARGV[2]
local queue = redis.call('lrange', KEYS[2], '0', '-1')
local waits = {}
for i = 2, #ARGV, 2 do
    waits[ARGV[i]] = tonumber(ARGV[i + 1])
end

local place = 1
while queue[place] and queue[place] ~= owner and waits[queue[place]] do
    place = place + 1
end
-- These reads also fail on a key of another type, before anything is written.
local free = redis.call('hlen', KEYS[1]) == 0
local takes = free and queue[place] == owner and redis.call('zscore', KEYS[3], owner)
if takes then
    redis.call('hset', KEYS[1], owner, '1')
    local refusal = expire(ARGV[1])
    if refusal then
        return refusal
    end
end

--- @include fair/fragments/remove.lua
if takes then
    return redis.call('lrange', KEYS[2], '0', '0')
end
return head or ''
