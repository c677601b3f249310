-- Deletes a semaphore or a countdown latch.
--
-- KEYS[1]  counter  the free permits, or the count
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  receipt  makes the request count once
-- KEYS[4]  permits  sorted set of the permits that are out; the counter again where there is none
-- ARGV[1]  number   of this request
-- ARGV[2]  publish  PUBLISH, SPUBLISH, or both with a space between; empty to tell nobody
-- reply    1 0 -1 receivers  deleted; receivers is -1 if the message was refused
-- reply    0        there was nothing
-- reply    error    WRONGTYPE; nothing was changed
--
-- A latch that is gone is open. Redisson publishes 1 for that, which leaves its waiters asleep.

--- @include fragments/counter.lua
--- @include fragments/receipt.lua
--- @include fragments/publish.lua
local value, wrong = readCounter()
local first = KEYS[4] ~= KEYS[1] and redis.call('zrange', KEYS[4], '0', '0')[1]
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
