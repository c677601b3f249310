-- Names the waiters of a fair lock that ends earlier than they were told; the caller wakes them.
--
-- KEYS[1]  lock   hash of the lock
-- KEYS[2]  queue  list of the owners that wait, the next one first
-- reply    0 queue  the waiters to wake follow

local reply = redis.call('exists', KEYS[1]) == 1 and redis.call('lrange', KEYS[2], '0', '-1') or {}
table.insert(reply, 1, 0)
return reply
