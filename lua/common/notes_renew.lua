-- Renews the notes of the holders of a lock or a semaphore.
--
-- KEYS[1]  lock   key of either; the notes again while a slot moves, and can have them on two nodes
-- KEYS[2]  notes  hash of the notes
-- ARGV[1]  lease  milliseconds that they have left at least
-- reply    list   {1}

if redis.call('exists', KEYS[1]) == 1 and redis.call('pttl', KEYS[2]) < tonumber(ARGV[1]) then
    redis.call('pexpire', KEYS[2], ARGV[1])
end
return {1}
