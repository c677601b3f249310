-- Lowers an owner's count of write holds, and releases the write lock at 0. If the owner also has
-- read holds, the lock then changes to read mode.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  channel  the channel that waiters subscribe to
-- KEYS[3]  marker   a key that expires when the owner's read lease expires; absent if the owner has no read hold
-- KEYS[4]  latch    tombstone: if it exists, this request must do nothing
-- ARGV[1]  writer   the hash field that counts the owner's write holds: "<owner>:write"
-- ARGV[2]  count    the owner's hold count after this release
-- ARGV[3]  lease    the lock's new TTL in milliseconds, if count is not 0; raised to the owner's remaining read lease if that is longer
-- ARGV[4]  publish  how to publish on the channel: PUBLISH, SPUBLISH, or both separated by a space
-- reply    nil      the owner has no write hold, or the tombstone exists; the script still wakes the waiters if the read/write lock is gone
-- reply    0        the hold count was set, and the owner still holds the lock
-- reply    n        the write lock was released; n is 1 plus the number of subscribers on this server that got the release message
-- reply    string   the write lock was released, but publishing failed with this error text
--
-- Java: The script publishes "1" and then "0", which together wake all of Redisson's waiters.
-- Redisson itself publishes nothing when a lock changes to read mode, so waiting readers sleep for
-- the whole TTL. This script wakes them, because they can now get the lock. That is safe, because a
-- woken waiter only tries again.

--- @include fragments/publish_to_all.lua
local writer, left, ttl, verbs = ARGV[1], ARGV[2], ARGV[3], ARGV[4]

local mode = redis.call('hget', KEYS[1], 'mode')
if not mode then
    publishToAll(verbs)
    return nil
end
if mode == 'read' or redis.call('hexists', KEYS[1], writer) == 0 or redis.call('exists', KEYS[4]) == 1 then
    return nil
end
if left ~= '0' then
    --- @include fragments/set_hold.lua
    setHold(writer, left, string.format('%.0f', math.max(tonumber(ttl), redis.call('pttl', KEYS[3]))))
    return 0
end
if redis.call('hlen', KEYS[1]) <= 2 then -- only the mode and this writer, so there are no read holds
    redis.call('del', KEYS[1])
else
    --- @include fragments/begin_write.lua
    beginWrite()
    redis.call('hset', KEYS[1], 'mode', 'read')
    if redis.call('hdel', KEYS[1], writer) == 0 then
        -- The writer's field is gone, so the lock has expired during this script, which can happen
        -- on the test server miniredis. Delete the hash that the HSET above has created again.
        redis.call('del', KEYS[1])
    end
end
local refusal, receivers = publishToAll(verbs)
return refusal or 1 + receivers
