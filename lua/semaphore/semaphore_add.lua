-- Adds to the free permits of a semaphore of either kind, and wakes the waiters.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  receipt  makes the request count once
-- KEYS[4]  permits  sorted set of the permits that are out; the counter again where there is none
-- ARGV[1]  number   of this request
-- ARGV[2]  permits  how many; can be negative
-- ARGV[3]  way      "release"; "existing" does nothing without a counter; "add" removes its TTL
-- ARGV[4]  publish  PUBLISH, SPUBLISH, or both with a space between
-- ARGV[5]  limit    the largest sum; a counter that is beyond it already can grow further
-- ARGV[6]  idle     milliseconds after the last lease at which the keys end; 0: their TTL stays
-- ARGV[7]  total    to which they are added if there is no counter, with those that are out; 0: none
-- reply    1 free -1 receivers  added; so many are free; receivers is -1 if the message was refused
-- reply    -1       there is no counter
-- reply    -2       the sum would not fit an int of Java; nothing was changed
-- reply    error    WRONGTYPE; nothing was changed

--- @include fragments/exact.lua
--- @include fragments/counter.lua
--- @include fragments/receipt.lua
--- @include fragments/publish.lua
--- @include fragments/wake_takers.lua
--- @include fragments/permits_keep.lua
--- @include fragments/permits_idle.lua
local permits, way, limit = tonumber(ARGV[2]), ARGV[3], tonumber(ARGV[5])
local before, wrong = readCounter()
if wrong or not before and way == 'existing' or receiptNumber >= number then
    return wrong or {-1}
end
local out = KEYS[4] ~= KEYS[1] and redis.call('zcard', KEYS[4]) or 0 -- they come back
local anew = not before and ARGV[7] ~= '0'
local free = (anew and tonumber(ARGV[7]) - out or before or 0) + permits
if free + out > limit and free + out - permits <= limit or permits < 0 and free < -2147483648 then
    return {-2}
end
writeReceipt('')
if way == 'add' or anew then
    redis.call('set', KEYS[1], exact(free))
else
    redis.call('incrby', KEYS[1], ARGV[2])
end
if not before and out > 0 then -- if the set ended alone, its permits would never come back
    redis.pcall('persist', KEYS[4])
end
writeReceipt(exact(free))
keepIdle(ARGV[6])
local freed = anew and free or math.min(free, permits)
return {1, free, -1, freed > 0 and wakeTakers(ARGV[4], freed) or 0}
