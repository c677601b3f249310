-- Counts the clients that wait for a read/write lock while readers hold it. Only writers have to
-- wait for such a lock.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  channel  the channel that waiters subscribe to
-- ARGV[1]  publish  how to publish on the channel: PUBLISH, SPUBLISH, or both separated by a space
-- reply    n        the number of subscribers on this server
-- reply    -1       the subscribers were not counted: the lock is not in read mode, or publishing failed
--
-- To count the subscribers, the script publishes the dummy message "2": PUBLISH returns the number
-- of receivers. PUBSUB NUMSUB would need another ACL permission.
--
-- Java: Redisson's waiting clients are counted, and ignore the message 2.

--- @include fragments/publish.lua
if redis.call('hget', KEYS[1], 'mode') ~= 'read' then
    return -1
end
local refusal, receivers = publish(ARGV[1], '2')
return refusal and -1 or receivers
