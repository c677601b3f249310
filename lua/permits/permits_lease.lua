-- Reads what is left of the lease of a permit.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  permits  sorted set of the permits that are out, by the end of their leases
-- ARGV[1]  id       of the permit, 16 bytes
-- ARGV[2]  clock    the caller's time, in milliseconds since the epoch
-- reply    1 0 ttl  milliseconds; -1: it never ends
-- reply    0        it is not out, or its lease is over
-- reply    error    WRONGTYPE

--- @include fragments/counter.lua
--- @include fragments/now.lua
local _, wrong = readCounter()
local ends = tonumber(redis.call('zscore', KEYS[2], ARGV[1])) or 0
local left = ends - math.min(now, tonumber(ARGV[2]))
if wrong or left <= 0 and ends >= 0 then
    return wrong or {0}
end
return {1, 0, ends >= 0 and ends < 922337203685477 and left or -1}
