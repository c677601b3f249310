-- Reads the state of a semaphore or a countdown latch.
--
-- KEYS[1]  counter  a semaphore's number of free permits, or a countdown latch's count
-- KEYS[2]  permits  sorted set of an expirable semaphore's held permits; for other kinds, the caller passes KEYS[1] again
-- ARGV[1]  clock    the caller's time, in milliseconds since the epoch
-- reply    1        the array {1, the counter's value, its TTL in ms, 0, number of held permits}: the counter exists
-- reply    -1       the array {-1, 0, -2, 0, number of held permits}: the counter does not exist
-- reply    error    WRONGTYPE: a key holds other data
--
-- Java: Redisson sees no change. Expired permits are reported as free, but stay in the sorted set.

--- @include fragments/exact.lua
--- @include fragments/counter.lua
local value, wrong = readCounter()
if wrong then
    return wrong
end
local out, over = 0, 0
if KEYS[2] ~= KEYS[1] then
    --- @include fragments/now.lua
    -- Count the permits that have expired by both the server's and the caller's clock.
    over = redis.call('zcount', KEYS[2], '0', exact(math.min(now, tonumber(ARGV[1]))))
    out = redis.call('zcard', KEYS[2]) - over
end
if not value then
    return {-1, 0, -2, 0, out}
end
-- A countdown latch's count can exceed 2^53, where Lua numbers lose precision. So return the
-- counter as its stored string, unless expired permits must be added to the value.
return {1, over == 0 and redis.call('get', KEYS[1]) or value + over, redis.call('pttl', KEYS[1]), 0, out}
