-- Gives a fenced lock from an owner straight to the next one of the same client, with a new token.
--
-- KEYS[1]  lock   hash of the lock
-- KEYS[2]  token  counter of the fencing tokens
-- KEYS[3]  latch  set when this request was settled: then it must not take effect any more
-- ARGV[1]  from   field of the owner that releases; it must hold the lock
-- ARGV[2]  to     field of the owner that acquires
-- ARGV[3]  lease  milliseconds until the lock expires by itself
-- ARGV[4]  strict 1: a read/write lock counts as not held; 0: no check
-- ARGV[5]  idle   only for tokens from the clock: milliseconds that the counter stays, 0 for ever
-- reply    -1 token  handed off: to holds the lock once, and this is its fencing token
-- reply    0 -1      from does not hold the lock any more; nothing was changed
-- reply    error     NOTOKEN: the counter has no next token; nothing was changed
--
-- Nothing is published, and the key is at no time gone: the lock was never free.

--- @include fragments/begin_write.lua
--- @include fragments/next_token.lua
--- @include fragments/pass_hold.lua
local from, to, lease, strict = ARGV[1], ARGV[2], ARGV[3], ARGV[4] == '1'

local found = redis.call('hmget', KEYS[1], from, 'mode')
if not found[1] or strict and found[2] or redis.call('exists', KEYS[3]) == 1 then
    return {0, -1}
end
beginWrite()
local fencing, refusal = nextToken(ARGV[5])
if refusal then
    return refusal
end
passHold(from, to, lease)
return {-1, fencing}
