-- Reads a permit's remaining lease.
--
-- KEYS[1]  counter  number of free permits
-- KEYS[2]  permits  sorted set of the ids of held permits, scored by expiry time
-- ARGV[1]  id       the permit's id, 16 bytes
-- ARGV[2]  clock    the caller's time, in milliseconds since the epoch
-- reply    1        the array {1, 0, ttl}: the permit is held; ttl is its remaining lease in ms, or -1 if it never expires
-- reply    0        the array {0}: the permit is not held, or has expired
-- reply    error    WRONGTYPE: a key holds other data
--
-- Java: Redisson sees no change. Redisson gives the score 922337203685477 to a permit that never
-- expires. A negative score is an expiry time that overflowed in Java, and has the same meaning.

--- @include fragments/counter.lua
--- @include fragments/now.lua
local _, wrong = readCounter()
local ends = tonumber(redis.call('zscore', KEYS[2], ARGV[1])) or 0
local left = ends - math.min(now, tonumber(ARGV[2]))
if wrong or left <= 0 and ends >= 0 then
    return wrong or {0}
end
return {1, 0, ends >= 0 and ends < 922337203685477 and left or -1}
