-- Ends the reservation of a waiter that gives up, and wakes those who have left the permits to it.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  note     the reservation
-- ARGV[1]  id       of the waiter
-- ARGV[2]  publish  PUBLISH, SPUBLISH, or both with a space between
-- reply    1        it had the reservation
-- reply    0        it had none

--- @include fragments/publish.lua
if (redis.call('get', KEYS[3]) or ''):match('^%d+ %d+ (.+)$') ~= ARGV[1] then
    return {0}
end
redis.call('del', KEYS[3])
if (tonumber(redis.call('get', KEYS[1])) or 0) > 0 then
    publish(ARGV[2], '1')
end
return {1}
