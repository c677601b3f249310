-- Grants a read lock unless another owner holds the write lock. The client uses this script for an
-- owner's first read hold.
--
-- KEYS[1]  lock    the lock's hash: the field "mode" (read or write), and a field with the hold count of each reader or writer
-- KEYS[2]  marker  a separate key for this reader, which expires when the reader's lease expires
-- KEYS[3]  latch   tombstone: if it exists, this request must do nothing
-- KEYS[4]  note    a short-lived key that records that a big hash is a valid lock, so that read_acquire need not check all fields for each reader
-- ARGV[1]  lease   the lease of the read hold in milliseconds
-- ARGV[2]  owner   the owner's field in the hash
-- ARGV[3]  writer  the hash field that exists if this owner also holds the write lock: "<owner>:write"
-- ARGV[4]  strict  1: another kind of lock at this key is an error; 0: such a lock counts as free, as in Redisson
-- ARGV[5]  writes  1: the owner locks for reading under its own write lock, so refuse if that write lock is lost; 0: an ordinary reader
-- reply    nil     granted: the owner's hold count is 1
-- reply    integer refused: the lock's TTL in ms; -1 if it has no TTL; -2 if the hash does not exist
-- reply    error   WRONGTYPE: the key contains other data or another kind of lock; nothing was changed
--
-- Java: Redisson sees an ordinary reader. Redisson writes a numbered marker key for each of a
-- reader's holds, and only the longest TTL of these keys matters. So Redlatch writes only the key
-- with the number 1, and gives it the reader's longest lease.

-- vacant is true if neither the lock nor the tombstone exists. To save a command, the _in_line
-- variant of this script omits the statement below. That variant runs the wait list's code first,
-- which sets vacant with a single EXISTS for the lock, the tombstone and the wait list.
--- @label vacancy
local vacant = redis.call('exists', KEYS[1], KEYS[3]) == 0
local lease, owner, writer = ARGV[1], ARGV[2], ARGV[3]
local strict, writes = ARGV[4] == '1', ARGV[5] == '1'

local fields = vacant and 0 or redis.call('hlen', KEYS[1])
local mode = fields > 0 and redis.call('hget', KEYS[1], 'mode')
if fields > 0 then
    --- @include fragments/refuse.lua
    -- In strict mode, reject another kind of lock: only a read/write lock has the field "mode".
    -- EXISTS rules out that the field is missing because the lock has just expired. That can happen
    -- in the middle of a script on the test server miniredis.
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
        if redis.call('hlen', KEYS[1]) == 2 then -- only "mode" and this owner
            --- @include fragments/undo.lua
        elseif not mode then -- without strict, the hash can be another owner's plain lock
            redis.call('hdel', KEYS[1], owner, 'mode')
        else
            redis.call('hdel', KEYS[1], owner)
        end
        return set
    end
end
return nil
