-- Counts the clients that wait for a read/write lock while readers hold it. Only writers wait then.
--
-- KEYS[1]  lock     hash of the lock
-- KEYS[2]  channel  where waiters listen
-- ARGV[1]  publish  PUBLISH, SPUBLISH, or both with a space between
-- reply    n        so many clients of this server listen
-- reply    -1       not known: readers do not hold the lock, or the server refused the message
--
-- It counts by a message that Redisson ignores. PUBSUB NUMSUB would need a further permission.

--- @include fragments/publish.lua
if redis.call('hget', KEYS[1], 'mode') ~= 'read' then
    return -1
end
local refusal, receivers = publish(ARGV[1], '2')
return refusal and -1 or receivers
