-- Sets the count of a countdown latch that has none.
--
-- KEYS[1]  counter  the count
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  receipt  makes the request count once
-- ARGV[1]  number   of this request
-- ARGV[2]  count    0 or more
-- ARGV[3]  publish  PUBLISH, SPUBLISH, or both with a space between
-- reply    1 0 -1 receivers  set; receivers is -1 if the message was refused
-- reply    0        there is a count; nothing was changed
-- reply    error    WRONGTYPE; nothing was changed

--- @include fragments/counter.lua
--- @include fragments/receipt.lua
--- @include fragments/publish.lua
local before, wrong = readCounter()
if wrong or before or receiptNumber >= number then
    return wrong or {0}
end
redis.call('set', KEYS[1], ARGV[2])
writeReceipt(0)
local refusal, receivers = publish(ARGV[3], '1') -- the waiters of a JVM sleep again after it
return {1, 0, -1, refusal and -1 or receivers}
