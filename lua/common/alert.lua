-- Wakes all waiters of a lock whose TTL has become shorter.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  channel  the channel that waiters subscribe to
-- ARGV[1]  publish  the commands to use: PUBLISH, SPUBLISH, or both separated by a space; empty: publish nothing
-- reply    0        always
--
-- No message is published when a lock expires. So the waiters must try again now, to learn the new
-- TTL.
--
-- Java: Redisson's waiters are all woken by the messages 1 and 0. They would otherwise sleep for
-- the old, longer TTL.

--- @include fragments/publish.lua
--- @include fragments/publish_to_all.lua
if redis.call('exists', KEYS[1]) == 1 then -- a release would already have woken the waiters
    publishToAll(ARGV[1])
end
return 0
