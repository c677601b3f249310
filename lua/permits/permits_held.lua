-- Lists the permits that are out, those first that end first.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  permits  sorted set of the permits that are out, by the end of their leases
-- KEYS[3]  notes    hash of the notes of the holders, see wrappers/noted/permits.lua
-- ARGV[1]  most     how many are listed at most
-- ARGV[2]  clock    the caller's time, in milliseconds since the epoch
-- reply    list     for each its id; the milliseconds that are left of its lease, or -1; its note
-- reply    error    WRONGTYPE

--- @include fragments/exact.lua
--- @include fragments/counter.lua
--- @include fragments/now.lua
local _, wrong = readCounter()
if wrong then
    return wrong
end
local most, at, reply = tonumber(ARGV[1]), math.min(now, tonumber(ARGV[2])), {}
local noted = redis.call('type', KEYS[3]).ok == 'hash'
local function list(first, count)
    if count > 0 then
        local some = redis.call('zrange', KEYS[2], exact(first), exact(first + count - 1), 'withscores')
        for i = 1, #some, 2 do
            local ends = tonumber(some[i + 1])
            reply[#reply + 1] = some[i]
            reply[#reply + 1] = ends >= 0 and ends < 922337203685477 and ends - at or -1
            reply[#reply + 1] = (noted and redis.call('hget', KEYS[3], some[i]:sub(1, 12)) or ''):sub(5)
        end
    end
end
list(redis.call('zcount', KEYS[2], '-inf', exact(at)), most)
list(0, math.min(redis.call('zcount', KEYS[2], '-inf', '-1'), most - #reply / 3)) -- they have overflowed in Java
return reply
