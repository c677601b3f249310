-- Resolves an earlier request whose reply was lost. The script writes that request's tombstone, a
-- key that makes the request do nothing if it arrives later. The script returns the owner's hold
-- count, which shows whether the request has already run.
--
-- KEYS[1]  lock   the lock's hash
-- KEYS[2]  latch  the tombstone to write, which keeps the earlier request from running later
-- ARGV[1]  owner  the owner's field in the hash
-- ARGV[2]  block  the tombstone's TTL in milliseconds
-- reply    integer  the owner's hold count; 0 if the owner does not hold the lock
--
-- A request can wait in a socket, a proxy or a frozen server long after its client has given up.
-- The tombstone ensures that such a request can't change the hold count after this script has read
-- it.
--
-- Java: Redisson sees no change of the lock, and does not read this tombstone.

-- This PEXPIRE lets the SET below succeed on a server that is out of memory. Such a server rejects
-- SET only as a script's first write, and always accepts PEXPIRE.
redis.call('pexpire', KEYS[2], ARGV[2])
redis.call('set', KEYS[2], '1', 'px', ARGV[2])
return tonumber(redis.call('hget', KEYS[1], ARGV[1]) or 0)
