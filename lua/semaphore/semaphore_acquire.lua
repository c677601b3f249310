-- Grants a number of a semaphore's permits, or all free permits.
--
-- KEYS[1]  counter  number of free permits
-- KEYS[2]  note     reservation: sets permits aside for the oldest waiter that needs several permits at once
-- KEYS[3]  receipt  idempotency key: stores the last request's sequence number and result
-- ARGV[1]  number   sequence number of this request
-- ARGV[2]  wanted   number of permits to take, or "all": set the counter to 0 (even a negative counter), and remove its TTL
-- ARGV[3]  id       the waiter's id, which identifies its reservation
-- ARGV[4]  age      ms that this waiter has waited; it must respect only an older waiter's reservation; negative: respect none
-- ARGV[5]  reserve  TTL in milliseconds of the reservation to make after a refusal; 0: make none
-- ARGV[6]  pause    1: reserve 0 permits, which keeps this waiter's priority but lets others take permits; 0: reserve all wanted permits
-- reply    1        the array {1, n}: granted; n is the number of permits still free, or with "all", the number taken
-- reply    0        the array {0, free permits, ttl}: refused; ttl is the ms until an older waiter's reservation expires, or -1 if no permits are reserved for such a waiter
-- reply    -1       the array {-1}: the counter does not exist, or KEYS[3] shows that this request is late or repeated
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
    -- Test INCRBY by adding 0. If the ACL denies the command, or the server rejects it for lack of
    -- memory, the script fails here, and not between the writes below.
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
