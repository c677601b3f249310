-- Finds out whether a request on a counter took effect, and blocks it from doing so later.
--
-- KEYS[1]  counter  of a semaphore or a countdown latch
-- KEYS[2]  permits  sorted set of the permits that are out; the counter again where there is none
-- KEYS[3]  receipt  makes the request count once
-- ARGV[1]  number   of that request
-- reply    1 result  it took effect, with this result
-- reply    0 keys    it did not, and never will; so many of the first two keys exist
--
-- The receipt is written in both cases, so that WAIT on this connection covers the request. The
-- counter comes first, because some proxies send a script to the server of its first key.

--- @include fragments/receipt.lua
local result = receiptNumber == number and receipt:match(' (.+)$') or ''
writeReceipt(result)
return result ~= '' and {1, result} or {0, redis.call('exists', KEYS[1], KEYS[2])}
