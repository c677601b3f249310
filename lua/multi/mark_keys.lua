-- Writes short-lived keys, to test whether an address stores all keys on one server.
--
-- KEYS[1..]  mark    the test keys to write, which nothing else may use
-- ARGV[1]    expire  each key's TTL in milliseconds
-- reply      nil     all keys were written
--
-- The client then looks for each key with a separate command. If a key is missing, a proxy spreads
-- the keys over several servers, and acquire_all is not safe at that address.
--
-- Java: Redisson does not use these keys.

for i = 1, #KEYS do
    redis.call('set', KEYS[i], '', 'px', ARGV[1])
end
