-- Wakes the waiters of a semaphore once more if permits are still free.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  channel  where waiters listen
-- ARGV[1]  publish  PUBLISH, SPUBLISH, or both with a space between
-- reply    1 free -1 receivers  permits are free; receivers is -1 if the message was refused
-- reply    0        none is

--- @include fragments/publish.lua
--- @include fragments/wake_takers.lua
local free = tonumber(redis.call('get', KEYS[1])) or 0
if free <= 0 then
    return {0}
end
return {1, free, -1, wakeTakers(ARGV[1], free)}
