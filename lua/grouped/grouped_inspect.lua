-- Reads atomically which owners hold a group's values.
--
-- KEYS[1]    lock   hash shared by all groups with this lock name
-- ARGV[1..]  value  the values that are locked together as the group, each given as its field in the hash
-- reply      list   the array {key type or lock kind, longest remaining lease in ms, {owner, hold count, ...}, {}, "0"}
--
-- The last two elements are constant, and only give the reply the same format as the script
-- inspect. An owner's hold count is its lowest count among the values, or 0 if the owner holds only
-- some of the values. If all values are free, the first element is "none".
--
-- Java: Redisson sees no change. Its owners are listed like any others.

--- @include fragments/kind.lua
--- @include fragments/now.lua
local what = redis.call('type', KEYS[1]).ok
if what ~= 'hash' then
    return {what, redis.call('pttl', KEYS[1]), {}, {}, '0'}
end
local size = redis.call('hlen', KEYS[1])
if size == 1 or redis.call('hexists', KEYS[1], 'mode') == 1 or not isLock(size, true) then
    return {kind(size), redis.call('pttl', KEYS[1]), {}, {}, '0'}
end

local last = 0
-- For each owner, "values" counts the held values, and "least" is their lowest hold count.
local owners, values, least = {}, {}, {}
for _, value in ipairs(ARGV) do
    local holder = redis.call('hget', KEYS[1], value)
    local holding = value .. ':' .. (holder or '')
    local ends = holder and tonumber(redis.call('hget', KEYS[1], holding .. ':expire_time') or 0) or 0
    if ends > now then
        local count = tonumber(redis.call('hget', KEYS[1], holding .. ':lock_count') or 0)
        if not values[holder] then
            owners[#owners + 1], values[holder], least[holder] = holder, 0, count
        end
        values[holder], least[holder] = values[holder] + 1, math.min(least[holder], count)
        last = math.max(last, ends)
    end
end
if last == 0 then
    return {'none', -2, {}, {}, '0'}
end
local fields = {}
for _, holder in ipairs(owners) do
    fields[#fields + 1] = holder
    fields[#fields + 1] = tostring(values[holder] == #ARGV and least[holder] or 0)
end
local ttl = redis.call('pttl', KEYS[1])
if ttl < 0 or last - now < ttl then
    ttl = last - now
end
return {what, ttl, fields, {}, '0'}
