-- Makes all waiters ask again, because the lock ends earlier than they were told.
--
-- KEYS[1]  lock     hash of the lock
-- KEYS[2]  channel  where waiters listen
-- ARGV[1]  publish  PUBLISH, SPUBLISH, or both with a space between; empty to tell nobody
-- reply    0        done
--
-- Nobody publishes the end of a TTL, and a waiter of Java sleeps until the one that it knows.

--- @include fragments/publish.lua
--- @include fragments/publish_to_all.lua
if redis.call('exists', KEYS[1]) == 1 then -- else its release has woken them
    publishToAll(ARGV[1])
end
return 0
