-- Lowers the hold count of a group to a given number; 0 frees its values and wakes all waiters.
--
-- KEYS[1]    lock     hash of all groups of one name
-- KEYS[2]    channel  where waiters listen
-- KEYS[3]    latch    set when this request was settled: then it must not take effect any more
-- ARGV[1]    owner    owner of the group
-- ARGV[2]    count    hold count that is left after this release
-- ARGV[3]    lease    milliseconds that values which stay held have left at least
-- ARGV[4]    publish  PUBLISH, SPUBLISH, or both with a space between
-- ARGV[5..]  value    fields of the values
-- reply      nil      the owner does not hold all values; with count 0 its own are freed
-- reply      0        still held, count times
-- reply      n        freed; n - 1 clients of this server got the message
-- reply      string   freed, but the server refused the message: its words
--
-- All values share the channel, and a JVM wakes a single waiter for a 0, who may wait for another
-- value. So a 1 goes before it, which wakes all that sleep; the 0 is for the one who is about to.

--- @include fragments/publish.lua
--- @include fragments/publish_to_all.lua
--- @include grouped/fragments/set_group.lua
--- @include fragments/now.lua
local owner, count, lease, commands = ARGV[1], ARGV[2], tonumber(ARGV[3]), ARGV[4]

if redis.call('exists', KEYS[3]) == 1 then
    return nil
end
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
