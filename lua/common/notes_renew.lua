-- Renews the TTL of the holders' notes of a lock or a semaphore.
--
-- KEYS[1]  lock   the key of the lock or semaphore; the notes are renewed only if this key exists
-- KEYS[2]  notes  the hash that stores each holder's note (the text of WithNote)
-- ARGV[1]  lease  the new TTL of the notes hash in milliseconds; a longer TTL is kept
-- reply    list   always the array {1}, which is how the other renewal scripts report success
--
-- While a cluster migrates a hash slot, the two keys can be on different nodes. The client then
-- passes the notes hash as both keys.
--
-- Java: Redisson does not read the notes.

if redis.call('exists', KEYS[1]) == 1 and redis.call('pttl', KEYS[2]) < tonumber(ARGV[1]) then
    redis.call('pexpire', KEYS[2], ARGV[1])
end
return {1}
