-- Takes permits that expire.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  latch    set when these ids were given up: then they must not be taken any more
-- KEYS[4]  permits  sorted set of the permits that are out, by the end of their leases
-- KEYS[5]  note     the reservation of a waiter for several permits
-- ARGV[1]  ids      of the permits, 16 bytes each
-- ARGV[2]  lease    milliseconds until they expire
-- ARGV[3]  clock    the caller's time, in milliseconds since the epoch
-- ARGV[4]  publish  PUBLISH, SPUBLISH, or both with a space between
-- ARGV[5]  id       of the waiter
-- ARGV[6]  age      milliseconds that it has waited; negative to ignore a reservation
-- ARGV[7]  reserve  milliseconds for which it has the reservation if it is refused; 0: not at all
-- ARGV[8]  pause    1: that reservation is for no permits; else 0
-- ARGV[9]  total    how many permits the semaphore gets if there is no counter; 0: it stays unset
-- ARGV[10] idle     milliseconds after the last lease at which the keys end; 0: their TTL stays
-- reply    1 free            taken; so many are left
-- reply    0 free ttl 0 out  refused; ttl is when a lease or a reservation ends, or -1
-- reply    -1       there is no counter, or the latch is set
-- reply    error    WRONGTYPE; nothing was changed
--
-- Java sets and ends leases by its own clock. So a lease begins by the later of the server's and
-- the caller's clock, and ends by the earlier one. Ids that are there already are not counted
-- again, and their lease does not get shorter: a request that runs twice counts once.
--
-- Each request frees the permits whose lease is over: Java's scripts fail beyond 8000 of them. Java
-- never frees one with a negative score, which is a lease that has overflowed.

--- @include fragments/exact.lua
--- @include fragments/counter.lua
--- @include permits/fragments/permit_ids.lua
--- @include fragments/permits_keep.lua
--- @include fragments/reservation.lua
--- @include fragments/now.lua
local free, wrong = readCounter()
if wrong or not free and ARGV[9] == '0' or redis.call('exists', KEYS[3]) == 1 then
    return wrong or {-1}
end
local ids, clock, id, age = permitIDs(ARGV[1]), tonumber(ARGV[3]), ARGV[5], tonumber(ARGV[6])
local ends, earlier, idle = math.max(now, clock) + tonumber(ARGV[2]), math.min(now, clock), tonumber(ARGV[10])
local older, own = readReservation(redis.call('get', KEYS[5]), now, id, age)
local reserved = older or 0

local over, freed = math.min(redis.call('zcount', KEYS[4], '0', exact(earlier)), 2000), 0
if not free then
    free = tonumber(ARGV[9]) - redis.call('zcard', KEYS[4])
    freed = free
    if idle > 0 then
        redis.call('set', KEYS[1], exact(free), 'px', ARGV[10])
    else
        redis.call('set', KEYS[1], exact(free))
        redis.pcall('persist', KEYS[4]) -- if the set ended alone, its permits would never come back
    end
end
if over > 0 then
    local first = redis.call('zcount', KEYS[4], '-inf', '-1')
    local expired = redis.call('zrange', KEYS[4], exact(first), exact(first + over - 1))
    redis.call('incrby', KEYS[1], '0') -- the ACL must not refuse it after ZREM
    for _, permit in ipairs(expired) do
        redis.call('zrem', KEYS[4], permit)
    end
    free, freed = redis.call('incrby', KEYS[1], exact(over)), math.max(freed, 0) + over
end

local wanted = 0
for _, permit in ipairs(ids) do
    local score = tonumber(redis.call('zscore', KEYS[4], permit))
    wanted, ends = wanted + (score and 0 or 1), math.max(ends, score or 0)
end
local granted = wanted == 0 or free - reserved >= wanted
freed = math.min(freed, granted and free - wanted or free)
if freed > 0 then
    --- @include fragments/publish.lua
    --- @include fragments/wake_takers.lua
    wakeTakers(ARGV[4], freed)
end

if not granted then
    if idle > 0 then
        keepKeys(0, earlier, idle)
    end
    local out = redis.call('zcard', KEYS[4])
    if not older and ARGV[7] ~= '0' and #ids <= free + out then
        redis.pcall('set', KEYS[5], newReservation(now, id, age, ARGV[8] == '1' and 0 or #ids), 'px', ARGV[7])
    end
    local first = exact(redis.call('zcount', KEYS[4], '-inf', '-1'))
    local ttl = (tonumber(redis.call('zrange', KEYS[4], first, first, 'withscores')[2]) or math.huge) - earlier
    if reserved > 0 then
        ttl = math.min(ttl, redis.call('pttl', KEYS[5]))
    end
    return {0, free, ttl < 1e12 and math.max(ttl, 0) or -1, 0, out}
end

-- First, so that a server without free memory grants nothing, and the ACL can't refuse it later.
redis.call('incrby', KEYS[1], '0')
local life, score = keepKeys(ends, earlier, idle), exact(ends)
for _, permit in ipairs(ids) do
    redis.call('zadd', KEYS[4], score, permit)
end
free = redis.call('incrby', KEYS[1], exact(0 - wanted))
if life then -- the set can be new
    redis.call('pexpire', KEYS[4], life)
end
if own then
    redis.pcall('del', KEYS[5])
end
return {1, free}
