-- Gives the values of a group from an owner straight to the next one of the same client.
--
-- KEYS[1]    lock   hash of all groups of one name
-- KEYS[2]    latch  set when this request was settled: then it must not take effect any more
-- ARGV[1]    from   owner of the group that releases; it must hold all values
-- ARGV[2]    to     owner of the same group that acquires
-- ARGV[3]    lease  milliseconds until the values are free by themselves
-- ARGV[4..]  value  fields of the values
-- reply      1      handed off: to holds the group once
-- reply      0      from does not hold all values any more; nothing was changed
--
-- Nothing is published: the values were never free.

--- @include grouped/fragments/set_group.lua
--- @include fragments/now.lua
local from, to = ARGV[1], ARGV[2]
local ends = string.format('%.0f', now + tonumber(ARGV[3]))

for i = 4, #ARGV do
    if redis.call('hget', KEYS[1], ARGV[i]) ~= from then
        return 0
    end
end
if redis.call('exists', KEYS[2]) == 1 then
    return 0
end
setGroup(ARGV[3], function()
    for i = 4, #ARGV do
        local before, after = ARGV[i] .. ':' .. from, ARGV[i] .. ':' .. to
        redis.call('hset', KEYS[1], ARGV[i], to, after .. ':expire_time', ends, after .. ':lock_count', '1')
        if from ~= to then
            redis.call('hdel', KEYS[1], before .. ':expire_time', before .. ':lock_count')
        end
    end
end)
return 1
