-- Renews the marker of an owner's read holds alone: while a slot moves, the lock can be on another
-- node.
--
-- KEYS[1]  marker  lives as long as the owner's read holds
-- ARGV[1]  lease   milliseconds that the marker has left at least
-- reply    list    {1}: renewed; {0, 1}: there is no marker

if redis.call('pttl', KEYS[1]) < tonumber(ARGV[1]) and redis.call('pexpire', KEYS[1], ARGV[1]) == 0 then
    return {0, 1}
end
return {1}
