-- Takes permits of a semaphore, or all that are free.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  note     the reservation of a waiter for several permits
-- KEYS[3]  receipt  makes the request count once
-- ARGV[1]  number   of this request
-- ARGV[2]  wanted   how many permits; "all" leaves 0, also of a negative number, and no TTL
-- ARGV[3]  id       of the waiter
-- ARGV[4]  age      milliseconds that it has waited; negative to ignore a reservation
-- ARGV[5]  reserve  milliseconds for which it has the reservation if it is refused; 0: not at all
-- ARGV[6]  pause    1: that reservation is for no permits; else 0
-- reply    1 free       taken; so many are left, or with "all", so many were there
-- reply    0 free ttl   refused; ttl is when a reservation ends, or -1
-- reply    -1           there is no counter
-- reply    error        WRONGTYPE; nothing was changed

--- @include fragments/exact.lua
--- @include fragments/counter.lua
--- @include fragments/receipt.lua
--- @include fragments/reservation.lua
--- @include fragments/now.lua
local free, wrong = readCounter()
if not free or receiptNumber >= number then
    return wrong or {-1}
end
if ARGV[2] == 'all' then
    writeReceipt(exact(free))
    redis.call('set', KEYS[1], '0')
    return {1, free}
end
local wanted, id, age = tonumber(ARGV[2]), ARGV[3], tonumber(ARGV[4])
local older, own = readReservation(redis.call('get', KEYS[2]), now, id, age)
local reserved = older or 0
if free - reserved >= wanted then
    redis.call('incrby', KEYS[1], '0') -- first: a server without free memory grants nothing
    writeReceipt(ARGV[2])
    redis.call('incrby', KEYS[1], '-' .. ARGV[2])
    if own then
        redis.pcall('del', KEYS[2])
    end
    return {1, free - wanted}
end
if not older and ARGV[5] ~= '0' then
    redis.pcall('set', KEYS[2], newReservation(now, id, age, ARGV[6] == '1' and 0 or wanted), 'px', ARGV[5])
end
return {0, free, reserved > 0 and redis.call('pttl', KEYS[2]) or -1}
