-- Cancels the reservation of a waiter that gives up. If permits are free, the script wakes the
-- other waiters, which may now take these permits.
--
-- KEYS[1]  counter  number of free permits
-- KEYS[2]  channel  channel that the waiters subscribe to
-- KEYS[3]  note     reservation: sets permits aside for the oldest waiter that needs several permits at once
-- ARGV[1]  id       the waiter's id, which identifies its reservation
-- ARGV[2]  publish  commands that send the message: PUBLISH, SPUBLISH, or both separated by a space
-- reply    1        the array {1}: the waiter's reservation was cancelled
-- reply    0        the array {0}: the waiter had no reservation; nothing was changed
--
-- Java: Redisson ignores reservations. The published message only makes a Java waiter retry.

--- @include fragments/publish.lua
if (redis.call('get', KEYS[3]) or ''):match('^%d+ %d+ (.+)$') ~= ARGV[1] then
    return {0}
end
redis.call('del', KEYS[3])
if (tonumber(redis.call('get', KEYS[1])) or 0) > 0 then
    publish(ARGV[2], '1')
end
return {1}
