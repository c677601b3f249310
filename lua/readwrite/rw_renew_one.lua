-- Renews the leases of one owner if it still holds its read/write lock.
--
-- KEYS[1]  lock    the lock's hash
-- KEYS[2]  marker  a separate key for this reader, which expires when the reader's lease expires
-- ARGV[1]  lease   the new TTL of the lock and the marker in milliseconds; a longer TTL is kept
-- ARGV[2]  strict  1: treat the lock as not held if its hash is not a read/write lock; 0: skip this check
-- ARGV[3]  owner   the hash field that counts the owner's read holds; empty if the owner has no read hold
-- ARGV[4]  writer  the hash field that counts the owner's write holds; empty if the owner has no write hold
-- reply    list    the array {1}: renewed; the array {0, 1}: the owner no longer holds the lock
--
-- This is the script rw_renew for a single owner. Some proxies reject rw_renew, because they accept
-- only constant key indexes such as KEYS[1], and not KEYS[i].
--
-- Java: Redisson sees longer TTLs of the hash and the marker, as after a renewal by its own
-- watchdog.

local lease, strict, reader, writer = tonumber(ARGV[1]), ARGV[2] == '1', ARGV[3], ARGV[4]

local found = redis.pcall('hmget', KEYS[1], reader, writer, 'mode')
if found.err and not found.err:find('WRONGTYPE', 1, true) then
    return found
end
local held = not found.err and (reader == '' or found[1]) and (writer == '' or found[2])
if not held or strict and not found[3] then
    return {0, 1}
end
if reader ~= '' and redis.call('pttl', KEYS[2]) < lease and redis.call('pexpire', KEYS[2], ARGV[1]) == 0 then
    -- PEXPIRE found no marker (the key that tracks this reader's lease), so create the marker
    -- again. Otherwise this reader looks expired, and another reader's release could delete the
    -- lock.
    redis.call('set', KEYS[2], '1', 'px', ARGV[1])
end
if redis.call('pttl', KEYS[1]) < lease then
    redis.call('pexpire', KEYS[1], ARGV[1])
end
return {1}
