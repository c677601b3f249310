-- Grants a fenced lock with a new token, unless another owner holds the lock. The client uses this
-- script for an owner's first hold.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  token    counter of the fencing tokens
-- KEYS[3]  latch    tombstone: if it exists, this request must do nothing
-- ARGV[1]  lease    the lock's new TTL in milliseconds
-- ARGV[2]  owner    the owner's field in the hash
-- ARGV[3]  strict   1: another kind of lock at this key is an error; 0: it counts as busy, as in Redisson
-- ARGV[4]  idle     optional, selects tokens from the clock: milliseconds until an unused counter expires; 0: never
-- reply    -1 token  granted: the hold count is 1; the fencing token is a number or a string
-- reply    ttl -1    refused: the lock's TTL in ms; -1 if it has no TTL; -2 if it is free but the tombstone exists
-- reply    error     WRONGTYPE: the key contains other data or another kind of lock; nothing was changed
-- reply    error     NOTOKEN: the token counter is invalid or would overflow; nothing was changed
--
-- Java: Redisson's RFencedLock uses the same hash and the same token counter, so tokens grow across
-- both libraries.

-- vacant is true if neither the lock nor the tombstone exists. The wait list's wrapper omits this
-- line, and sets vacant with an EXISTS that also checks for the wait list.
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
    -- This kind of lock has exactly one field. In strict mode, more fields are an error. A hash
    -- that is not a lock is always an error.
    if strict and fields > 1 or fields > 0 and not isLock(fields, true) then
        return refuse(kind(fields))
    end
    -- Refuse if another owner holds the lock, or if the tombstone exists.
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
