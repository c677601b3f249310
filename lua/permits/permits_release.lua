-- Frees those of a hold's permits that are still out, and wakes the waiters.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  latch    blocks permits_acquire for these ids
-- KEYS[4]  permits  sorted set of the permits that are out, by the end of their leases
-- ARGV[1]  ids      of the permits, 16 bytes each
-- ARGV[2]  block    milliseconds for which the latch is set; 0: it is not needed
-- ARGV[3]  publish  PUBLISH, SPUBLISH, or both with a space between
-- ARGV[4]  idle     milliseconds after the last lease at which the keys end; 0: their TTL stays
-- reply    1 free -1 receivers out freed  receivers is -1 if the message was refused
-- reply    0        none of them was out
-- reply    error    WRONGTYPE; nothing was changed
--
-- An id is used for one hold only, so a request that runs twice or late frees nobody else's permit.
-- A counter that is gone is not made anew: its value would be wrong, and block trySetPermits.

--- @include fragments/exact.lua
--- @include fragments/counter.lua
--- @include permits/fragments/permit_ids.lua
--- @include fragments/publish.lua
--- @include fragments/wake_takers.lua
--- @include fragments/permits_keep.lua
--- @include fragments/permits_idle.lua
local free, wrong = readCounter()
if wrong then
    return wrong
end
local ids, seen, freed, out = permitIDs(ARGV[1]), {}, 0, redis.call('zcard', KEYS[4])
for _, id in ipairs(ids) do
    freed, seen[id] = freed + (not seen[id] and redis.call('zscore', KEYS[4], id) and 1 or 0), true
end
-- The ACL must not refuse it after INCRBY. A server without free memory lets the other writes pass.
redis.call('zrem', KEYS[4], '')
if ARGV[2] ~= '0' then
    redis.call('set', KEYS[3], '1', 'px', ARGV[2])
end
if freed == 0 then
    return {0}
end
free = free and redis.call('incrby', KEYS[1], exact(freed))
for _, id in ipairs(ids) do
    redis.call('zrem', KEYS[4], id)
end
if not free then
    return {0}
end
keepIdle(ARGV[4])
local receivers = free > 0 and wakeTakers(ARGV[3], math.min(free, freed)) or 0
return {1, free, -1, receivers, out - freed, freed}
