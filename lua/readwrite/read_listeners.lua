-- Counts the clients that wait for a read/write lock while readers hold it. Only writers have to
-- wait for such a lock.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  channel  the channel that waiters subscribe to
-- ARGV[1]  publish  the commands to use: PUBLISH, SPUBLISH, or both separated by a space
-- reply    n        the number of subscribers on this server
-- reply    -1       unknown: the lock is not in read mode, or publishing failed
--
-- The script publishes the message 2 and counts its receivers, because PUBSUB NUMSUB would need
-- another ACL permission.
--
-- Java: Redisson's waiting clients are counted, and ignore the message 2.

--- @include fragments/publish.lua
if redis.call('hget', KEYS[1], 'mode') ~= 'read' then
    return -1
end
local refusal, receivers = publish(ARGV[1], '2')
return refusal and -1 or receivers
