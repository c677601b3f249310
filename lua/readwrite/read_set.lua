-- Sets the count and the lease of an owner's read holds. The client uses this script when a reader
-- locks again, or extends its lease.
--
-- KEYS[1]  lock    the lock's hash
-- KEYS[2]  marker  a separate key for this reader, which expires when the reader's lease expires
-- KEYS[3]  latch   tombstone: if it exists, this request must do nothing
-- ARGV[1]  lease   the longest lease of the owner's read holds, in milliseconds
-- ARGV[2]  owner   the owner's field in the hash
-- ARGV[3]  count   the owner's new hold count
-- ARGV[4]  strict  1: treat the lock as not held if its hash is not a read/write lock; 0: skip this check
-- reply    1       the hold count and the lease were set
-- reply    0       the owner no longer holds the read lock, or the tombstone exists; nothing was changed
--
-- The script shortens the lock's TTL only if the lock has no other reader and no writer.
--
-- Java: Redisson sees the reader's new hold count, and the new TTL of its marker.

local lease, owner, count, strict = ARGV[1], ARGV[2], ARGV[3], ARGV[4] == '1'

local found = redis.call('hmget', KEYS[1], owner, 'mode')
if not found[1] or strict and not found[2] or redis.call('exists', KEYS[3]) == 1 then
    return 0
end
-- This PEXPIRE lets the SET below succeed on a server that is out of memory. Such a server rejects
-- SET only as a script's first write, and always accepts PEXPIRE.
redis.call('pexpire', KEYS[2], lease)
redis.call('set', KEYS[2], '1', 'px', lease)
redis.call('hset', KEYS[1], owner, count)
local alone = found[2] == 'read' and redis.call('hlen', KEYS[1]) == 2
if alone or redis.call('pttl', KEYS[1]) < tonumber(lease) then
    redis.call('pexpire', KEYS[1], lease)
end
return 1
