-- Releases a group's values regardless of their owners, and wakes all waiters.
--
-- KEYS[1]    lock     hash shared by all groups with this lock name
-- KEYS[2]    channel  channel that the waiters subscribe to
-- ARGV[1]    latest   deadline of this request, in ms since the epoch by the server's clock
-- ARGV[2]    publish  commands that send the message: PUBLISH, SPUBLISH, or both separated by a space
-- ARGV[3..]  value    the values that are locked together as the group, each given as its field in the hash
-- reply      0        all values were already free
-- reply      1        at least one value was released
-- reply      time     the server's time in ms: the request arrived after its deadline, and changed nothing
-- reply      string   released, but publishing failed; the string is the server's error
-- reply      error    WRONGTYPE: the key holds another kind of lock, or other data; nothing was changed
--
-- The script wakes all waiters, because waiters for different values share one channel.
--
-- Java: Redisson finds the values free. The message 1 wakes all of its sleeping waiters, and the
-- message 0 then reaches a waiter that was about to sleep.

--- @include fragments/refuse.lua
--- @include fragments/publish_to_all.lua
--- @include fragments/now.lua
local latest, commands = tonumber(ARGV[1]), ARGV[2]

local fields = redis.call('hlen', KEYS[1])
if fields == 1 or redis.call('hexists', KEYS[1], 'mode') == 1 then
    return refuse(kind(fields))
end
if not isLock(fields) then
    return refuse(noLock)
end

local freed = false
for i = 3, #ARGV do
    local holder = redis.call('hget', KEYS[1], ARGV[i])
    if holder and now > latest then
        return now
    end
    if holder then
        local holding = ARGV[i] .. ':' .. holder
        freed = freed or tonumber(redis.call('hget', KEYS[1], holding .. ':expire_time') or 0) > now
        redis.call('hdel', KEYS[1], ARGV[i], holding .. ':expire_time', holding .. ':lock_count')
    end
end
if not freed then
    return 0
end
return publishToAll(commands) or 1
