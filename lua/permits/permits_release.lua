-- Releases each given permit that is still held, and wakes the waiters.
--
-- KEYS[1]  counter  number of free permits
-- KEYS[2]  channel  channel that the waiters subscribe to
-- KEYS[3]  latch    tombstone that this script writes, so that a delayed permits_acquire cannot take these ids
-- KEYS[4]  permits  sorted set of the ids of held permits, scored by expiry time
-- ARGV[1]  ids      concatenated permit ids, 16 bytes each
-- ARGV[2]  block    the tombstone's TTL in milliseconds; 0: write no tombstone
-- ARGV[3]  publish  commands that send the message: PUBLISH, SPUBLISH, or both separated by a space
-- ARGV[4]  idle     idle timeout: the counter and the sorted set expire after this many ms without a held permit or a change; 0: no timeout
-- reply    1        the array {1, free permits, -1, receivers, permits still held, permits released}: released; receivers counts the notified clients, or is -1 if publishing failed
-- reply    0        the array {0}: none of the permits was held, or the counter does not exist
-- reply    error    WRONGTYPE: a key holds other data; nothing was changed
--
-- Ids are never reused, so a repeated or delayed request cannot release another hold's permits.
--
-- The script does not recreate a missing counter, because it does not know the semaphore's total. A
-- wrong value would stay, because TrySetPermits sets the total only if no counter exists.
--
-- Java: Redisson sees an ordinary release: the ids leave the sorted set, the counter rises, and
-- waiters are woken.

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
-- Count the given ids that are still in the sorted set. A duplicate id counts once.
for _, id in ipairs(ids) do
    freed, seen[id] = freed + (not seen[id] and redis.call('zscore', KEYS[4], id) and 1 or 0), true
end
-- This ZREM removes nothing. If the ACL denies ZREM, the script fails before the counter rises.
-- Also, a server that is out of memory accepts the writes below only after this first write.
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
