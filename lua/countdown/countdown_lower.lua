-- Decrements a countdown latch; at 0, deletes the latch and wakes the waiters.
--
-- KEYS[1]  counter  the countdown latch's count
-- KEYS[2]  channel  channel that the waiters subscribe to
-- KEYS[3]  receipt  idempotency key: stores the last request's sequence number and result
-- ARGV[1]  number   sequence number of this request
-- ARGV[2]  publish  commands that send the message: PUBLISH, SPUBLISH, or both separated by a space
-- reply    1        the array {1, 0, -1, receivers}: decremented, or the count was already 0; receivers counts the notified clients, or is -1 if publishing failed
-- reply    0        the array {0}: KEYS[3] shows that this request is late or repeated; nothing was changed
-- reply    error    WRONGTYPE: a key holds other data; nothing was changed
--
-- The script records the request in KEYS[3] even if the count is already 0. Otherwise a duplicate
-- of this request could arrive after a new count was set, and decrement the new count.
--
-- Java: As in Redisson's countDown, the last decrement deletes the key and publishes 0, which wakes
-- all waiters.

--- @include fragments/counter.lua
--- @include fragments/receipt.lua
--- @include fragments/publish.lua
local before, wrong = readCounter()
if wrong or receiptNumber >= number then
    return wrong or {0}
end
writeReceipt('')
local refusal, receivers = nil, 0
if before and before > 1 then
    redis.call('incrby', KEYS[1], '-1')
elseif before then
    redis.call('del', KEYS[1])
    refusal, receivers = publish(ARGV[2], '0')
end
writeReceipt(0)
return {1, 0, -1, refusal and -1 or receivers}
