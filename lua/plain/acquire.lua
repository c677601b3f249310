-- Grants a plain lock unless another owner holds it. The client uses this script for an owner's
-- first hold.
--
-- KEYS[1]  lock    the lock's hash
-- KEYS[2]  latch   tombstone: if it exists, this request must do nothing
-- ARGV[1]  lease   the lock's new TTL in milliseconds
-- ARGV[2]  owner   the owner's field in the hash
-- ARGV[3]  strict  1: another kind of lock at this key is an error; 0: such a lock counts as busy, as in Redisson
-- reply    nil     granted: the owner's hold count is 1
-- reply    integer refused: the lock's TTL in ms; -1 if it has no TTL; -2 if it is free but the tombstone exists
-- reply    error   WRONGTYPE: the key contains other data or another kind of lock; nothing was changed
--
-- Normally the tombstone does not exist. If the client gets no reply to this request, the client
-- writes the tombstone with the script settle. The request may still be on its way to the server,
-- and would otherwise take a lock that no caller is going to release.
--
-- The script also grants the lock if the hash already contains this owner's field, and resets the
-- hold count to 1. Such a field remains from an earlier hold: for safety, the client treats a hold
-- as lost shortly before the lock expires in Redis.
--
-- Java: Redisson sees the same hash that its own RLock writes: the owner's field with the hold
-- count, and the lease as the TTL.

-- vacant is true if neither the lock nor the tombstone exists. To save a command, the _in_line
-- variant of this script omits the statement below. That variant runs the wait list's code first,
-- which sets vacant with a single EXISTS for the lock, the tombstone and the wait list.
--- @label vacancy
local vacant = redis.call('exists', KEYS[1], KEYS[2]) == 0
--- @include fragments/expire.lua
local lease, owner = ARGV[1], ARGV[2]

if not vacant then
    --- @include fragments/refuse.lua
    local strict = ARGV[3] == '1'
    local fields = redis.pcall('hlen', KEYS[1])
    if type(fields) ~= 'number' then
        -- The key is not a hash. A string with a TTL gets its own error text, because it can be
        -- another library's lock, which the client may choose to wait for.
        if redis.call('type', KEYS[1]).ok == 'string' and redis.call('pttl', KEYS[1]) ~= -1 then
            return redis.error_reply('WRONGTYPE the key is a string with a TTL')
        end
        fields = redis.call('hlen', KEYS[1]) -- raises WRONGTYPE, unless the key has just expired
    end
    -- Fail if the hash is application data and not a lock. In strict mode, also fail if the hash
    -- has several fields, because only other kinds of lock have more than one field.
    if strict and fields > 1 or fields > 0 and not isLock(fields, true) then
        return refuse(kind(fields))
    end
    -- Refuse if another owner holds the lock, or if the tombstone exists.
    if fields > 0 and redis.call('hexists', KEYS[1], owner) == 0 or redis.call('exists', KEYS[2]) == 1 then
        return redis.call('pttl', KEYS[1])
    end
end
redis.call('hset', KEYS[1], owner, '1')
return expire(lease)
