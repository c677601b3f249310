-- Grants a read lock unless another owner holds the write lock. The client uses this script for an
-- owner's first read hold.
--
-- KEYS[1]  lock    the lock's hash: the field mode, a field for each reader, and at most one write field
-- KEYS[2]  marker  a key whose TTL is the lease of the owner's read holds
-- KEYS[3]  latch   tombstone: if it exists, this request must do nothing
-- KEYS[4]  note    cached check: exists for a short time after a big hash was verified to be a lock
-- ARGV[1]  lease   the lease of the read hold in milliseconds
-- ARGV[2]  owner   the owner's field in the hash
-- ARGV[3]  writer  the same owner's write field, which has the suffix :write
-- ARGV[4]  strict  1: another kind of lock at this key is an error; 0: it counts as free, as in Redisson
-- ARGV[5]  writes  1: the owner should already hold the write lock, so refuse if it has lost that lock
-- reply    nil     granted: the owner's hold count is 1
-- reply    integer refused: the lock's TTL in ms; -1 if it has no TTL; -2 if the hash does not exist
-- reply    error   WRONGTYPE: the key contains other data or another kind of lock; nothing was changed
--
-- Java: Redisson sees an ordinary reader. Redisson writes one marker for each read hold, numbered
-- from 1 to the hold count, and uses their longest TTL. Redlatch writes only marker 1, with the
-- owner's longest lease, which has the same effect.

-- vacant is true if neither the lock nor the tombstone exists. The wait list's wrapper omits this
-- line, and sets vacant with an EXISTS that also checks for the wait list.
--- @label vacancy
local vacant = redis.call('exists', KEYS[1], KEYS[3]) == 0
local lease, owner, writer = ARGV[1], ARGV[2], ARGV[3]
local strict, writes = ARGV[4] == '1', ARGV[5] == '1'

local fields = vacant and 0 or redis.call('hlen', KEYS[1])
local mode = fields > 0 and redis.call('hget', KEYS[1], 'mode')
if fields > 0 then
    --- @include fragments/of_lock.lua
    --- @include fragments/kind.lua
    --- @include fragments/refuse.lua
    -- A hash without a mode is not a read/write lock. EXISTS is for the test server miniredis,
    -- where the lock can expire between two commands of a script.
    if strict and not mode and redis.call('exists', KEYS[1]) == 1 then
        return refuse(kind(fields))
    end
    -- Check that the hash is a lock. Reading over 16 fields for every new reader would be too slow,
    -- so KEYS[4] caches a successful check for 1 second plus 1 ms for each field.
    if fields <= 16 or redis.call('exists', KEYS[4]) == 0 then
        if not isLock(fields) then
            return refuse(noLock)
        end
        if fields > 16 then
            redis.call('set', KEYS[4], '1', 'px', string.format('%.0f', 1000 + fields))
        end
    end
end
-- The owner may read if it holds the write lock itself. Unless writes is set, the owner may also
-- read if the lock is free or has only readers.
local open = (not writes and (not mode or mode == 'read')) or redis.call('hexists', KEYS[1], writer) == 1
if not open or not vacant and redis.call('exists', KEYS[3]) == 1 then
    return redis.call('pttl', KEYS[1])
end
redis.call('set', KEYS[2], '1', 'px', lease)
redis.call('hset', KEYS[1], 'mode', mode or 'read', owner, '1')
-- Never shorten the lock's TTL: other readers, or this owner's write hold, may have a longer lease.
if not mode or redis.call('pttl', KEYS[1]) < tonumber(lease) then
    local set = redis.pcall('pexpire', KEYS[1], lease)
    if type(set) == 'table' and set.err then
        -- PEXPIRE failed. Undo the grant, so that no lock is left without a TTL.
        redis.call('hdel', KEYS[1], owner)
        if not mode or redis.call('hlen', KEYS[1]) == 1 then
            redis.call('hdel', KEYS[1], 'mode')
        end
        return set
    end
end
return nil
