-- Sets how many permits a semaphore of either kind has, and wakes the waiters.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  receipt  makes the request count once
-- KEYS[4]  permits  sorted set of the permits that are out; the counter again where there is none
-- ARGV[1]  number   of this request
-- ARGV[2]  total    how many permits there are, with those that are out
-- ARGV[3]  always   1 also changes a counter that is there; 0 leaves it
-- ARGV[4]  ttl      milliseconds until a new counter expires; 0: never
-- ARGV[5]  publish  PUBLISH, SPUBLISH, or both with a space between
-- ARGV[6]  idle     milliseconds after the last lease at which the keys end; 0: their TTL stays
-- reply    1 free -1 receivers  set; receivers is -1 if the message was refused
-- reply    0        there is a counter; nothing was changed
-- reply    error    WRONGTYPE; nothing was changed
--
-- Permits can be out without a counter, if that was evicted. They count, or the total would grow.

--- @include fragments/exact.lua
--- @include fragments/counter.lua
--- @include fragments/receipt.lua
--- @include fragments/publish.lua
--- @include fragments/wake_takers.lua
--- @include fragments/permits_keep.lua
--- @include fragments/permits_idle.lua
local before, wrong = readCounter()
local out = KEYS[4] ~= KEYS[1] and redis.call('zcard', KEYS[4]) or 0
if wrong or before and ARGV[3] == '0' or receiptNumber >= number then
    return wrong or {0}
end
local free = tonumber(ARGV[2]) - out
if before then
    redis.call('incrby', KEYS[1], '0')
    writeReceipt('')
    redis.call('incrby', KEYS[1], exact(free - before))
elseif ARGV[4] == '0' then
    redis.call('set', KEYS[1], exact(free))
    if out > 0 then -- if the set ended alone, its permits would never come back
        redis.pcall('persist', KEYS[4])
    end
else
    redis.call('set', KEYS[1], exact(free), 'px', ARGV[4])
end
writeReceipt(exact(free))
keepIdle(ARGV[6])
local freed = math.min(free, free - (before or 0))
return {1, free, -1, freed > 0 and wakeTakers(ARGV[5], freed) or 0}
