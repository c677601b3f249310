-- Deletes a semaphore or a countdown latch.
--
-- KEYS[1]  counter  a semaphore's number of free permits, or a countdown latch's count
-- KEYS[2]  channel  channel that the waiters subscribe to
-- KEYS[3]  receipt  idempotency key: stores the last request's sequence number and result
-- KEYS[4]  permits  sorted set of an expirable semaphore's held permits; for other kinds, the caller passes KEYS[1] again
-- ARGV[1]  number   sequence number of this request
-- ARGV[2]  publish  PUBLISH, SPUBLISH, or both separated by a space; empty: publish nothing
-- reply    1        the array {1, 0, -1, receivers}: deleted; receivers counts the notified clients, or is -1 if publishing failed
-- reply    0        the array {0}: there is nothing to delete, or KEYS[3] shows that this request is late or repeated
-- reply    error    WRONGTYPE: a key holds other data; nothing was changed
--
-- Deleting a countdown latch has the same effect as counting down to 0, so its waiters must be
-- woken.
--
-- Java: The message 0 wakes Redisson's waiters at a countdown latch. Redisson's own delete
-- publishes 1, which leaves the waiters asleep.

--- @include fragments/counter.lua
--- @include fragments/receipt.lua
--- @include fragments/publish.lua
local value, wrong = readCounter()
local first = KEYS[4] ~= KEYS[1] and redis.call('zrange', KEYS[4], '0', '0')[1]
-- To avoid deleting an application's sorted set, check that the first member looks like a permit
-- id: 16 bytes, or 32 hex digits from Redisson before 3.17.
if first and #first ~= 16 and not (#first == 32 and first:find('^%x+$')) then
    wrong = redis.error_reply('WRONGTYPE the sorted set has no permits, but other data')
end
if wrong or not value and not first or receiptNumber >= number then
    return wrong or {0}
end
writeReceipt('')
redis.call('del', KEYS[1], KEYS[4])
writeReceipt(0)
local refusal, receivers = publish(ARGV[2], '0')
return {1, 0, -1, refusal and -1 or receivers}
