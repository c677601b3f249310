-- Renews only the key that tracks a reader's lease (its marker), and not the lock's hash.
--
-- KEYS[1]  marker  a separate key for this reader, which expires when the reader's lease expires
-- ARGV[1]  lease   the marker's new TTL in milliseconds; a longer TTL is kept
-- reply    list    the array {1}: renewed; the array {0, 1}: there is no marker. As in rw_renew, the format is {number renewed, index of each lost owner}
--
-- While a cluster migrates a hash slot, the marker and the hash can be on different nodes. rw_renew
-- can't reach both keys then, so the client renews the marker with this script.
--
-- Java: Redisson sees from the marker's TTL that the reader still holds the lock.

if redis.call('pttl', KEYS[1]) < tonumber(ARGV[1]) and redis.call('pexpire', KEYS[1], ARGV[1]) == 0 then
    return {0, 1}
end
return {1}
