-- Lists the held permits in the order of their expiry.
--
-- KEYS[1]  counter  number of free permits
-- KEYS[2]  permits  sorted set of the ids of held permits, scored by expiry time
-- KEYS[3]  notes    hash of the holders' notes; see wrappers/noted/permits.lua
-- ARGV[1]  most     maximum number of permits to list
-- ARGV[2]  clock    the caller's time, in milliseconds since the epoch
-- reply    list     a flat array with three elements for each permit: id, remaining lease in ms (-1: unlimited), holder's note
-- reply    error    WRONGTYPE: a key holds other data
--
-- Java: Redisson sees no change. Its permits are listed too, with empty notes.

--- @include fragments/exact.lua
--- @include fragments/counter.lua
--- @include fragments/now.lua
local _, wrong = readCounter()
if wrong then
    return wrong
end
local most, at, reply = tonumber(ARGV[1]), math.min(now, tonumber(ARGV[2])), {}
local noted = redis.call('type', KEYS[3]).ok == 'hash'
-- list appends up to count permits to the reply, starting at the index first of the sorted set.
local function list(first, count)
    if count > 0 then
        local some = redis.call('zrange', KEYS[2], exact(first), exact(first + count - 1), 'withscores')
        for i = 1, #some, 2 do
            local ends = tonumber(some[i + 1])
            reply[#reply + 1] = some[i]
            -- A permit never expires if its score is negative, or is Redisson's 922337203685477.
            reply[#reply + 1] = ends >= 0 and ends < 922337203685477 and ends - at or -1
            -- Look up the holder's note. Its hash field is the first 12 bytes of the id, which all
            -- permits of a hold share. sub(5) skips 4 bytes of an id that precede the note's text.
            reply[#reply + 1] = (noted and redis.call('hget', KEYS[3], some[i]:sub(1, 12)) or ''):sub(5)
        end
    end
end
list(redis.call('zcount', KEYS[2], '-inf', exact(at)), most)
-- List permits with negative scores last: their expiry time overflowed in Java, so they never
-- expire.
list(0, math.min(redis.call('zcount', KEYS[2], '-inf', '-1'), most - #reply / 3))
return reply
