-- Grants a fenced lock with a new token, unless another owner holds the lock. The client uses this
-- script for an owner's first hold.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  token    counter of the fencing tokens
-- KEYS[3]  latch    tombstone: if it exists, this request must do nothing
-- ARGV[1]  lease    the lock's new TTL in milliseconds
-- ARGV[2]  owner    the owner's field in the hash
-- ARGV[3]  strict   1: another kind of lock at this key is an error; 0: such a lock counts as busy, as in Redisson
-- ARGV[4]  idle     the counter expires after this many ms without a new token; 0: never
-- reply    -1       the array {-1, token}: granted with the hold count 1; token is the fencing token, as a string
-- reply    ttl      the array {ttl, -1}: refused; ttl is the lock's TTL in ms, -1 if it has no TTL, or -2 if it is free but the tombstone exists
-- reply    error    WRONGTYPE: the key contains other data or another kind of lock; nothing was changed
-- reply    error    NOTOKEN: the token counter is invalid or would overflow; nothing was changed
--
-- Java: Redisson's RFencedLock uses the same hash and the same token counter, so tokens grow across
-- both libraries.

-- vacant is true if neither the lock nor the tombstone exists. To save a command, the _in_line
-- variant of this script omits the statement below. That variant runs the wait list's code first,
-- which sets vacant with a single EXISTS for the lock, the tombstone and the wait list.
--- @label vacancy
local vacant = redis.call('exists', KEYS[1], KEYS[3]) == 0
--- @include fragments/expire.lua
--- @include fragments/next_token.lua
local lease, owner = ARGV[1], ARGV[2]

if not vacant then
    --- @include fragments/refuse.lua
    local strict = ARGV[3] == '1'
    local fields = redis.call('hlen', KEYS[1])
    -- Fail if the hash is application data and not a lock. In strict mode, also fail if the hash
    -- has several fields, because only other kinds of lock have more than one field.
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
