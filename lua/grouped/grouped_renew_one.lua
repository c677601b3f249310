-- Renews the lease of one group of values if its owner still holds them all, as grouped_renew does
-- in many hashes.
--
-- KEYS[1]    lock   hash of all groups of one name
-- ARGV[1]    lease  milliseconds that the group has left at least
-- ARGV[2]    owner  owner of the group
-- ARGV[3..]  value  fields of the values
-- reply      list   {1}: renewed; {0, 1}: not all values are held by this owner any more
--
-- Some proxies refuse a script whose keys are not written as literals, such as grouped_renew.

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
