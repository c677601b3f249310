-- Frees the values of a group whoever holds them, one owner or several, and wakes all waiters.
--
-- KEYS[1]    lock     hash of all groups of one name
-- KEYS[2]    channel  where waiters listen
-- ARGV[1]    latest   time in ms after which the request frees nobody, by the server's clock
-- ARGV[2]    publish  PUBLISH, SPUBLISH, or both with a space between
-- ARGV[3..]  value    fields of the values
-- reply      0        nobody held any of them
-- reply      1        freed
-- reply      time     arrived after that: the server's time; nothing was changed
-- reply      string   freed, but the server refused the message: its words
-- reply      error    WRONGTYPE and what the hash is instead; nothing was changed
--
-- On the two messages see grouped_release.

--- @include fragments/of_lock.lua
--- @include fragments/kind.lua
--- @include fragments/refuse.lua
--- @include fragments/publish.lua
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
