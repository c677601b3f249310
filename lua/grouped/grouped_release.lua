-- Lowers a group's hold count; at 0, releases the values and wakes all waiters.
--
-- KEYS[1]    lock     hash shared by all groups with this lock name
-- KEYS[2]    channel  channel that the waiters subscribe to
-- KEYS[3]    latch    tombstone: if it exists, this request must do nothing
-- ARGV[1]    owner    the owner's id, with a suffix that identifies the group
-- ARGV[2]    count    the owner's hold count after this release
-- ARGV[3]    lease    minimum remaining lease in milliseconds, if holds remain
-- ARGV[4]    publish  commands that send the message: PUBLISH, SPUBLISH, or both separated by a space
-- ARGV[5..]  value    the values that are locked together as the group, each given as its field in the hash
-- reply      nil      the tombstone exists, or the owner has lost a value; after such a loss, a count of 0 still releases the owner's other values
-- reply      0        the owner still holds the lock, with the given hold count
-- reply      n        released; n is 1 plus the number of clients on this server that received the release message
-- reply      string   released, but publishing failed; the string is the server's error
--
-- The script wakes all waiters, because waiters for different values share one channel.
--
-- Java: The usual release message 0 wakes only one waiter in a JVM, and that waiter may want
-- another value. So the script first publishes 1, which wakes all sleeping waiters, and then 0,
-- which reaches a waiter that is about to sleep.

--- @include fragments/publish_to_all.lua
--- @include grouped/fragments/set_group.lua
--- @include fragments/now.lua
local owner, count, lease, commands = ARGV[1], ARGV[2], tonumber(ARGV[3]), ARGV[4]

if redis.call('exists', KEYS[3]) == 1 then
    return nil
end
-- "own" lists the values that still name this owner, and "due" lists the expiry fields to extend.
-- "held" stays true only if the owner has every value with an unexpired lease.
local own, due = {}, {}
local held = true
for i = 5, #ARGV do
    local field = ARGV[i] .. ':' .. owner .. ':expire_time'
    local found = redis.call('hmget', KEYS[1], ARGV[i], field)
    local ends = tonumber(found[2] or 0)
    if found[1] == owner then
        own[#own + 1] = ARGV[i]
    end
    if ends < now + lease then
        due[#due + 1] = field
    end
    held = held and found[1] == owner and ends >= now
end

if count ~= '0' then
    if not held then
        return nil
    end
    setGroup(ARGV[3], function()
        for _, value in ipairs(own) do
            redis.call('hset', KEYS[1], value .. ':' .. owner .. ':lock_count', count)
        end
        for _, field in ipairs(due) do
            redis.call('hset', KEYS[1], field, string.format('%.0f', now + lease))
        end
    end)
    return 0
end

for i = 5, #ARGV do
    redis.call('hdel', KEYS[1], ARGV[i] .. ':' .. owner .. ':expire_time', ARGV[i] .. ':' .. owner .. ':lock_count')
end
for _, value in ipairs(own) do
    redis.call('hdel', KEYS[1], value)
end
local refusal, receivers = nil, 0
if #own > 0 then
    refusal, receivers = publishToAll(commands)
end
if not held then
    return nil
end
return refusal or 1 + receivers
