-- Lowers the count of a countdown latch by one; at 0 it deletes the latch and wakes the waiters.
--
-- KEYS[1]  counter  the count
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  receipt  makes the request count once
-- ARGV[1]  number   of this request
-- ARGV[2]  publish  PUBLISH, SPUBLISH, or both with a space between
-- reply    1 0 -1 receivers  counted, also on an open latch; receivers is -1 if PUBLISH is refused
-- reply    0        this request was blocked
-- reply    error    WRONGTYPE; nothing was changed
--
-- An open latch gets a receipt too. Otherwise a repetition could count for its next use.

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
