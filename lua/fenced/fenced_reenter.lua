-- Counts one more entry of an owner that holds a fenced lock already; each entry has a token of its
-- own.
--
-- KEYS[1]  lock   hash of the lock
-- KEYS[2]  token  counter of the fencing tokens
-- KEYS[3]  latch  set when this request was settled: then it must not take effect any more
-- ARGV[1]  lease  milliseconds until the lock expires by itself
-- ARGV[2]  owner  field of the owner
-- ARGV[3]  count  hold count after this entry
-- ARGV[4]  fence  1 when this is an acquisition, 0 when only the lease is set anew
-- ARGV[5]  strict 1: a read/write lock counts as not held; 0: no check
-- ARGV[6]  idle   only for tokens from the clock: milliseconds that the counter stays, 0 for ever
-- reply    -1 token  entered: the owner's count is count; token is the newest one
-- reply    0 -1      the owner does not hold the lock any more; nothing was changed
-- reply    error     NOTOKEN: the counter has no next token; nothing was changed

--- @include fragments/begin_write.lua
--- @include fragments/next_token.lua
--- @include fragments/set_hold.lua
local lease, owner, count = ARGV[1], ARGV[2], ARGV[3]
local fence, strict = ARGV[4] == '1', ARGV[5] == '1'

local found = redis.call('hmget', KEYS[1], owner, 'mode')
if not found[1] or strict and found[2] or redis.call('exists', KEYS[3]) == 1 then
    return {0, -1}
end
local fencing, refusal
if fence then
    beginWrite()
    fencing, refusal = nextToken(ARGV[6])
else
    fencing = (redis.call('get', KEYS[2]) or ''):match('^%d+$') or 0
end
if refusal then
    return refusal
end
setHold(owner, count, lease)
return {-1, fencing}
