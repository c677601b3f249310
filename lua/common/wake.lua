-- Counts the subscribers of a free lock's channel, and optionally wakes them.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  channel  the channel to publish on, such as the channel of one waiter of a fair lock
-- ARGV[1]  publish  how to publish on the channel: PUBLISH, SPUBLISH, or both separated by a space
-- ARGV[2]  turn     1: wake the subscribers with the release message "0"; 0: only count them, with the message "2", which Redisson ignores
-- reply    n        the number of subscribers on this server that received the message
-- reply    -1       the subscribers were not counted: the lock is held, or publishing failed
--
-- Java: Redisson's waiter tries again after the message 0, and ignores the message 2.

--- @include fragments/publish.lua
if redis.call('hlen', KEYS[1]) > 0 then
    return -1
end
local refusal, receivers = publish(ARGV[1], ARGV[2] == '1' and '0' or '2')
return refusal and -1 or receivers
