-- Releases all given permits or none, and wakes the waiters.
--
-- KEYS[1]  counter  number of free permits
-- KEYS[2]  channel  channel that the waiters subscribe to
-- KEYS[3]  receipt  idempotency key: stores the last request's sequence number and result
-- KEYS[4]  permits  sorted set of the ids of held permits, scored by expiry time
-- ARGV[1]  number   sequence number of this request
-- ARGV[2]  ids      concatenated permit ids, 16 bytes each, without duplicates
-- ARGV[3]  clock    the caller's time, in milliseconds since the epoch
-- ARGV[4]  publish  commands that send the message: PUBLISH, SPUBLISH, or both separated by a space
-- ARGV[5]  idle     idle timeout: the counter and the sorted set expire after this many ms without a held permit or a change; 0: no timeout
-- reply    1        the array {1, free permits, -1, receivers}: released; receivers counts the notified clients, or is -1 if publishing failed
-- reply    0        the array {0}: a permit is missing or expired, the counter is missing, or KEYS[3] shows that this request is late or repeated
-- reply    error    WRONGTYPE: a key holds other data; nothing was changed
--
-- Java: Redisson sees an ordinary release. The ids may belong to permits that Java acquired.

--- @include fragments/exact.lua
--- @include fragments/counter.lua
--- @include fragments/receipt.lua
--- @include permits/fragments/permit_ids.lua
--- @include permits/fragments/permits_live.lua
--- @include fragments/publish.lua
--- @include fragments/wake_takers.lua
--- @include fragments/permits_keep.lua
--- @include fragments/permits_idle.lua
--- @include fragments/now.lua
local before, wrong = readCounter()
local ids = permitIDs(ARGV[2])
if not earliestEnd(ids, math.min(now, tonumber(ARGV[3]))) or not before or receiptNumber >= number then
    return wrong or {0}
end
writeReceipt('')
-- Test the permission: if the ACL denies ZREM, the script fails before the counter rises.
redis.call('zrem', KEYS[4], '')
local free = redis.call('incrby', KEYS[1], exact(#ids))
for _, id in ipairs(ids) do
    redis.call('zrem', KEYS[4], id)
end
writeReceipt(exact(free))
keepIdle(ARGV[5])
return {1, free, -1, free > 0 and wakeTakers(ARGV[4], math.min(free, #ids)) or 0}
