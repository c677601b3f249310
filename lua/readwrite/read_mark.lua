-- Renews only a reader's marker, and not the lock's hash.
--
-- KEYS[1]  marker  a key whose TTL is the lease of the owner's read holds
-- ARGV[1]  lease   the marker's minimum TTL in milliseconds
-- reply    list    {1}: renewed; {0, 1}: there is no marker
--
-- While a cluster migrates a hash slot, the marker and the hash can be on different nodes. One
-- script can't renew both keys then.
--
-- Java: Redisson sees from the marker's TTL that the reader still holds the lock.

if redis.call('pttl', KEYS[1]) < tonumber(ARGV[1]) and redis.call('pexpire', KEYS[1], ARGV[1]) == 0 then
    return {0, 1}
end
return {1}
