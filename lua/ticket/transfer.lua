-- Gives a lock from an owner to a ticket, or from a ticket to an owner.
--
-- KEYS[1]  lock   hash of the lock
-- KEYS[2]  token  counter of the fencing tokens; the lock again if no token is to be drawn
-- KEYS[3]  latch  set when this request was settled: then it must not take effect any more
-- ARGV[1]  from   field that holds the lock
-- ARGV[2]  to     field that nobody else uses
-- ARGV[3]  lease  milliseconds until the lock expires by itself
-- ARGV[4]  strict 1: a read/write lock counts as not held; 0: no check
-- ARGV[5]  idle   only for tokens from the clock: milliseconds that the counter stays, 0 for ever
-- reply    1 token shorter  to holds the lock; shorter is 1 if waiters may expect a later end
-- reply    0      neither holds the lock; nothing was changed
-- reply    error  NOTOKEN: the counter has no next token; nothing was changed
--
-- The key is at no time gone. If to holds the lock already, this is a repetition after a lost
-- answer. It changes nothing then, but it writes, so that WAIT on this connection covers the first.
-- If the counter was lost in between, the clock gives a new token.

--- @include fragments/begin_write.lua
--- @include fragments/next_token.lua
--- @include fragments/pass_hold.lua
local from, to, lease, strict = ARGV[1], ARGV[2], ARGV[3], ARGV[4] == '1'
local fenced = KEYS[2] ~= KEYS[1]

local found = redis.call('hmget', KEYS[1], from, to, 'mode')
if not (found[1] or found[2]) or strict and found[3] or redis.call('exists', KEYS[3]) == 1 then
    return {0}
end
beginWrite()
if found[2] then
    redis.call('hset', KEYS[1], to, found[2])
    return {1, fenced and (redis.call('get', KEYS[2]) or ARGV[5] and nextToken(ARGV[5])) or 0, 1}
end
local fencing, refusal = 0, nil
if fenced then
    fencing, refusal = nextToken(ARGV[5])
end
if refusal then
    return refusal
end
local shorter = redis.call('pttl', KEYS[1]) > tonumber(lease)
passHold(from, to, lease)
return {1, fencing, shorter and 1 or 0}
