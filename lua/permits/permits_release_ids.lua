-- Frees permits by their ids, all or none, and wakes the waiters.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  receipt  makes the request count once
-- KEYS[4]  permits  sorted set of the permits that are out, by the end of their leases
-- ARGV[1]  number   of this request
-- ARGV[2]  ids      of the permits, 16 bytes each, and no two alike
-- ARGV[3]  clock    the caller's time, in milliseconds since the epoch
-- ARGV[4]  publish  PUBLISH, SPUBLISH, or both with a space between
-- ARGV[5]  idle     milliseconds after the last lease at which the keys end; 0: their TTL stays
-- reply    1 free -1 receivers  freed; receivers is -1 if the message was refused
-- reply    0        one of them is not out, or its lease is over; nothing was changed
-- reply    error    WRONGTYPE; nothing was changed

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
redis.call('zrem', KEYS[4], '') -- the ACL must not refuse it after INCRBY
local free = redis.call('incrby', KEYS[1], exact(#ids))
for _, id in ipairs(ids) do
    redis.call('zrem', KEYS[4], id)
end
writeReceipt(exact(free))
keepIdle(ARGV[5])
return {1, free, -1, free > 0 and wakeTakers(ARGV[4], math.min(free, #ids)) or 0}
