-- Takes a fenced lock for an owner that holds nothing of it yet.
--
-- KEYS[1]  lock     hash of the lock
-- KEYS[2]  token    counter of the fencing tokens
-- KEYS[3]  latch    set when this request was settled: then it must not take effect any more
-- ARGV[1]  lease    milliseconds until the lock expires by itself
-- ARGV[2]  owner    field of the owner
-- ARGV[3]  strict   1 to refuse a lock of another kind, 0 to wait for it as Redisson does
-- ARGV[4]  idle     only for tokens from the clock: milliseconds that the counter stays, 0 for ever
-- reply    -1 token  taken: the owner's count is 1, and this is its fencing token, as a number or as text
-- reply    ttl -1    taken by somebody else: remaining TTL in ms, -1 when there is none
-- reply    error     WRONGTYPE and what the hash is instead; nothing was changed
-- reply    error     NOTOKEN: the counter has no next token; nothing was changed

-- The wait list makes this check itself, in the command that also looks for the list.
--- @label vacancy
local vacant = redis.call('exists', KEYS[1], KEYS[3]) == 0
--- @include fragments/expire.lua
--- @include fragments/next_token.lua
local lease, owner = ARGV[1], ARGV[2]

if not vacant then
    --- @include fragments/of_lock.lua
    --- @include fragments/kind.lua
    --- @include fragments/refuse.lua
    local strict = ARGV[3] == '1'
    local fields = redis.call('hlen', KEYS[1])
    if strict and fields > 1 or fields > 0 and not isLock(fields, true) then
        return refuse(kind(fields))
    end
    if fields > 0 and redis.call('hexists', KEYS[1], owner) == 0 or redis.call('exists', KEYS[3]) == 1 then
        return {redis.call('pttl', KEYS[1]), -1}
    end
end
local fencing, refusal = nextToken(ARGV[4])
if refusal then
    return refusal
end
redis.call('hset', KEYS[1], owner, '1')
return expire(lease) or {-1, fencing}
