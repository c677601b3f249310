-- Reads a semaphore or a countdown latch, and changes nothing.
--
-- KEYS[1]  counter  the free permits, or the count
-- KEYS[2]  permits  sorted set of the permits that are out; the counter again where there is none
-- ARGV[1]  clock    the caller's time, in milliseconds since the epoch
-- reply    1 value ttl 0 out  permits whose lease is over count as free, and not as out
-- reply    -1 0 -2 0 out      there is no counter
-- reply    error    WRONGTYPE

--- @include fragments/exact.lua
--- @include fragments/counter.lua
local value, wrong = readCounter()
if wrong then
    return wrong
end
local out, over = 0, 0
if KEYS[2] ~= KEYS[1] then
    --- @include fragments/now.lua
    over = redis.call('zcount', KEYS[2], '0', exact(math.min(now, tonumber(ARGV[1]))))
    out = redis.call('zcard', KEYS[2]) - over
end
if not value then
    return {-1, 0, -2, 0, out}
end
-- A number is exact below 2^53 only, and the count of a latch can be larger.
return {1, over == 0 and redis.call('get', KEYS[1]) or value + over, redis.call('pttl', KEYS[1]), 0, out}
