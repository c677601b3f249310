-- Sets a countdown latch's count, unless the latch already exists.
--
-- KEYS[1]  counter  the countdown latch's count
-- KEYS[2]  channel  channel that the waiters subscribe to
-- KEYS[3]  receipt  idempotency key: stores the last request's sequence number and result
-- ARGV[1]  number   sequence number of this request
-- ARGV[2]  count    initial count, 0 or more
-- ARGV[3]  publish  commands that send the message: PUBLISH, SPUBLISH, or both separated by a space
-- reply    1        the array {1, 0, -1, receivers}: the count was set; receivers counts the notified clients, or is -1 if publishing failed
-- reply    0        the array {0}: the countdown latch already exists, or KEYS[3] shows that this request is late or repeated
-- reply    error    WRONGTYPE: a key holds other data; nothing was changed
--
-- Java: Redisson sees the same key and message as after its own trySetCount.

--- @include fragments/counter.lua
--- @include fragments/receipt.lua
--- @include fragments/publish.lua
local before, wrong = readCounter()
if wrong or before or receiptNumber >= number then
    return wrong or {0}
end
redis.call('set', KEYS[1], ARGV[2])
writeReceipt(0)
-- The message 1 tells Redisson that a new countdown has begun, so that its waiters block again.
local refusal, receivers = publish(ARGV[3], '1')
return {1, 0, -1, refusal and -1 or receivers}
