-- Grants a number of a semaphore's permits, or all free permits.
--
-- KEYS[1]  counter  number of free permits
-- KEYS[2]  note     reservation: sets permits aside for a waiter that needs several
-- KEYS[3]  receipt  idempotency key: stores the last request's sequence number and result
-- ARGV[1]  number   sequence number of this request
-- ARGV[2]  wanted   number of permits; "all" sets the counter to 0, even if negative, and removes its TTL
-- ARGV[3]  id       the waiter's id, which identifies its reservation
-- ARGV[4]  age      milliseconds that the waiter has waited; negative: ignore any reservation
-- ARGV[5]  reserve  TTL in milliseconds of the reservation to make after a refusal; 0: make none
-- ARGV[6]  pause    1: keep the reservation, but set no permits aside; 0: reserve the wanted permits
-- reply    1 free   grant; free is the number of permits left, or with "all", the number taken
-- reply    0 free ttl  refusal; ttl is the ms until an older waiter's reservation expires, or -1
-- reply    -1       the counter does not exist, or the receipt blocks this request
-- reply    error    WRONGTYPE: a key holds other data; nothing was changed
--
-- Java: Redisson's RSemaphore uses the same counter. Redisson ignores reservations, so Java can
-- take reserved permits.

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
    -- Adding 0 as the first write makes a server that is out of memory fail before the grant.
    redis.call('incrby', KEYS[1], '0')
    writeReceipt(ARGV[2])
    redis.call('incrby', KEYS[1], '-' .. ARGV[2])
    if own then
        redis.pcall('del', KEYS[2])
    end
    return {1, free - wanted}
end
-- The attempt is refused. Reserve the permits, unless an older waiter has the reservation.
if not older and ARGV[5] ~= '0' then
    redis.pcall('set', KEYS[2], newReservation(now, id, age, ARGV[6] == '1' and 0 or wanted), 'px', ARGV[5])
end
return {0, free, reserved > 0 and redis.call('pttl', KEYS[2]) or -1}
