-- Resolves a counter request whose reply was lost. The script reports whether the request took
-- effect, and keeps the request from running later.
--
-- KEYS[1]  counter  a semaphore's number of free permits, or a countdown latch's count
-- KEYS[2]  permits  sorted set of held permits; same as KEYS[1] unless the semaphore is expirable
-- KEYS[3]  receipt  idempotency key: stores the last request's sequence number and result
-- ARGV[1]  number   sequence number of the request to resolve
-- reply    1 result  the request took effect, and stored this result in the receipt
-- reply    0 keys   the request took no effect, and never will; keys is EXISTS of KEYS[1] and KEYS[2]
--
-- The script writes the receipt in both cases, so that a following WAIT on this connection also
-- waits for the replication of the original request. The counter is the first key, because some
-- proxies route a script by its first key.
--
-- Java: Redisson sees no change, because it does not read receipts.

--- @include fragments/receipt.lua
local result = receiptNumber == number and receipt:match(' (.+)$') or ''
writeReceipt(result)
return result ~= '' and {1, result} or {0, redis.call('exists', KEYS[1], KEYS[2])}
