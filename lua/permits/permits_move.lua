-- Gives permits a new lease, and maybe new ids; all or none.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  receipt  makes the request count once
-- KEYS[4]  permits  sorted set of the permits that are out, by the end of their leases
-- ARGV[1]  number   of this request
-- ARGV[2]  from     ids of the permits, 16 bytes each
-- ARGV[3]  to       as many ids that they have from now on; can be the same
-- ARGV[4]  lease    milliseconds until they expire; -1: never
-- ARGV[5]  clock    the caller's time, in milliseconds since the epoch
-- ARGV[6]  publish  PUBLISH, SPUBLISH, or both with a space between
-- ARGV[7]  undo     1: this takes back the request of that number, and blocks it; 2: a later end stays; else 0
-- ARGV[8]  idle     milliseconds after the last lease at which the keys end; 0: their TTL stays
-- reply    1        done; with undo, also if there was nothing to take back
-- reply    0        one of them is not out, or its lease is over; nothing was changed
-- reply    error    WRONGTYPE; nothing was changed
--
-- A waiter of Java sleeps until the end that it was told, so a shorter lease wakes the waiters.
--
-- The result in the receipt is the end that the permits had. An undo gives them no earlier one.

--- @include fragments/exact.lua
--- @include fragments/counter.lua
--- @include fragments/receipt.lua
--- @include permits/fragments/permit_ids.lua
--- @include permits/fragments/permits_live.lua
--- @include fragments/permits_keep.lua
--- @include fragments/permits_idle.lua
--- @include fragments/publish.lua
--- @include fragments/wake_takers.lua
--- @include fragments/now.lua
local from, to, clock, undo = permitIDs(ARGV[2]), permitIDs(ARGV[3]), tonumber(ARGV[5]), ARGV[7] == '1'
local free, wrong = readCounter()
local before = earliestEnd(from, math.min(now, clock))
if undo and not wrong then
    writeReceipt('')
end
if not free or not before or not undo and receiptNumber >= number then
    return wrong or {undo and 1 or 0}
end
local ends = ARGV[4] == '-1' and 922337203685477 or math.max(now, clock) + tonumber(ARGV[4])
if undo and receiptNumber == number then
    ends = math.max(ends, tonumber(receipt:match(' (%d+)$')) or 0)
elseif ARGV[7] == '2' then
    ends = math.max(ends, before)
end
writeReceipt('')
redis.call('zrem', KEYS[4], '') -- the ACL must not refuse it after ZADD
keepKeys(ends, math.min(now, clock), tonumber(ARGV[8]))
for i, id in ipairs(to) do -- first: an empty set would lose its TTL
    redis.call('zadd', KEYS[4], exact(ends), id)
    if id ~= from[i] then
        redis.call('zrem', KEYS[4], from[i])
    end
end
if not undo then
    writeReceipt(exact(math.min(before, 922337203685477)))
end
keepIdle(ARGV[8]) -- a lease that it has replaced may have been the last one
if ends < before then
    wakeTakers(ARGV[6], 1)
end
return {1}
