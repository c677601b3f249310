-- Gives back what one request of semaphore_acquire has taken, and blocks it if it has not run.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  receipt  makes the request count once
-- ARGV[1]  number   of that request
-- ARGV[2]  publish  PUBLISH, SPUBLISH, or both with a space between
-- reply    1        nothing of the request is left
-- reply    error    WRONGTYPE; nothing was changed
--
-- It is one script, because a new master may not have the request. It has no receipt then.

--- @include fragments/counter.lua
--- @include fragments/receipt.lua
--- @include fragments/publish.lua
--- @include fragments/wake_takers.lua
local free, wrong = readCounter()
if wrong then
    return wrong
end
local taken = free and receiptNumber == number and receipt:match(' (.+)$')
if taken then
    writeReceipt(taken)
    free = redis.call('incrby', KEYS[1], taken)
end
writeReceipt('')
if taken and math.min(free, tonumber(taken)) > 0 then
    wakeTakers(ARGV[2], math.min(free, tonumber(taken)))
end
return {1}
