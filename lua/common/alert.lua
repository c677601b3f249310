-- Wakes all waiters of a lock whose TTL has become shorter.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  channel  the channel that waiters subscribe to
-- ARGV[1]  publish  how to publish on the channel: PUBLISH, SPUBLISH, or both separated by a space; empty: publish nothing
-- reply    0        in every case, even if the lock is free or publishing failed
--
-- No message is published when a lock expires. So the waiters must try again now, to learn the new
-- TTL.
--
-- Java: The script publishes "1" and then "0", which together wake all of Redisson's waiters. They
-- would otherwise sleep for the old, longer TTL.

--- @include fragments/publish_to_all.lua
if redis.call('exists', KEYS[1]) == 1 then -- only a held lock has a new TTL; a release wakes the waiters itself
    publishToAll(ARGV[1])
end
return 0
