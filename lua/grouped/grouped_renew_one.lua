-- Renews one group's lease if the owner still holds all values.
--
-- KEYS[1]    lock   hash shared by all groups with this lock name
-- ARGV[1]    lease  minimum remaining lease after the renewal, in milliseconds
-- ARGV[2]    owner  the owner's id, with a suffix that identifies the group
-- ARGV[3..]  value  the values that are locked together as the group, each given as its field in the hash
-- reply      list   the array {1}: renewed; the array {0, 1}: lost, because the owner no longer holds all values
--
-- This is grouped_renew for a single hash. Some proxies reject grouped_renew because it loops over
-- its keys: they accept only keys with a literal index, such as KEYS[1].
--
-- Java: Redisson sees later expiry times and a longer TTL, as after its own renewal.

--- @include grouped/fragments/set_group.lua
--- @include fragments/now.lua
local owner, ends = ARGV[2], now + tonumber(ARGV[1])

local due = {}
for i = 3, #ARGV do
    local field = ARGV[i] .. ':' .. owner .. ':expire_time'
    local found = redis.pcall('hmget', KEYS[1], ARGV[i], field)
    if found.err and not found.err:find('WRONGTYPE', 1, true) then
        return found
    end
    if found[1] ~= owner then
        return {0, 1}
    end
    if tonumber(found[2] or 0) < ends then
        due[#due + 1] = field
    end
end
setGroup(ARGV[1], function()
    for _, field in ipairs(due) do
        redis.call('hset', KEYS[1], field, string.format('%.0f', ends))
    end
end)
return {1}
