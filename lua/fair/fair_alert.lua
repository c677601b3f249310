-- Lists the waiters to wake after a fair lock's lease was shortened. The caller wakes these
-- waiters, so that they learn the new TTL.
--
-- KEYS[1]  lock   hash of the lock
-- KEYS[2]  queue  fair queue: list of the waiting owners; the first is the head
-- reply    0      the array {0, waiters to wake...}, which lists the whole queue; just {0} if the lock is free
--
-- Java: Redisson sees no change in the keys. Its waiters are listed too, and retry when woken.

local reply = redis.call('exists', KEYS[1]) == 1 and redis.call('lrange', KEYS[2], '0', '-1') or {}
table.insert(reply, 1, 0)
return reply
