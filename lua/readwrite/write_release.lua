-- Lowers the count of a writer's holds to a given number; 0 frees the lock, or leaves the same
-- owner's read holds.
--
-- KEYS[1]  lock     hash of the lock
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  marker   lives as long as the same owner's read holds
-- KEYS[4]  latch    set when this request was settled: then it must not take effect any more
-- ARGV[1]  writer   field of the owner as a writer
-- ARGV[2]  count    hold count that is left after this release
-- ARGV[3]  lease    milliseconds that a lock which stays held gets as its TTL
-- ARGV[4]  publish  PUBLISH, SPUBLISH, or both with a space between
-- reply    nil      the owner does not hold the write side; when there is no read/write lock, the waiters were woken
-- reply    0        still held, count times
-- reply    n        freed, or left to this owner's read holds; n - 1 clients of this server got the message
-- reply    string   as n, but the server refused the message: its words
--
-- Redisson tells nobody of a lock that is left to readers, so other readers sleep until its TTL.
-- Here they are woken: they may enter, and a message is only an invitation to ask.

--- @include fragments/publish.lua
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
if redis.call('hlen', KEYS[1]) <= 2 then
    redis.call('del', KEYS[1])
else
    --- @include fragments/begin_write.lua
    beginWrite()
    redis.call('hset', KEYS[1], 'mode', 'read')
    if redis.call('hdel', KEYS[1], writer) == 0 then -- in miniredis, a lock can expire while a script runs
        redis.call('del', KEYS[1])
    end
end
local refusal, receivers = publishToAll(verbs)
return refusal or 1 + receivers
