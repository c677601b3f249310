-- Wakes a semaphore's waiters again if permits are still free.
--
-- KEYS[1]  counter  number of free permits
-- KEYS[2]  channel  channel that the waiters subscribe to
-- ARGV[1]  publish  commands that send the message: PUBLISH, SPUBLISH, or both separated by a space
-- reply    1        the array {1, free permits, -1, receivers}: permits are free; receivers counts the notified clients, or is -1 if publishing failed
-- reply    0        the array {0}: no permit is free, so nothing was published
--
-- Java: A release may wake too few of Redisson's waiters; see fragments/wake_takers.lua. This
-- script wakes further waiters, and changes no key.

--- @include fragments/publish.lua
--- @include fragments/wake_takers.lua
local free = tonumber(redis.call('get', KEYS[1])) or 0
if free <= 0 then
    return {0}
end
return {1, free, -1, wakeTakers(ARGV[1], free)}
