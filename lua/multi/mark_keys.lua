-- Writes short-lived keys, to test whether all keys of an address are on one server.
--
-- KEYS[1..]  mark    a key that nobody uses
-- ARGV[1]    expire  milliseconds until the keys expire by themselves
-- reply      nil     all keys were written

for i = 1, #KEYS do
    redis.call('set', KEYS[i], '', 'px', ARGV[1])
end
