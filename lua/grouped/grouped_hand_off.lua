-- Hands a group's values directly to another owner of the same client.
--
-- KEYS[1]    lock   hash shared by all groups with this lock name
-- KEYS[2]    latch  tombstone: if it exists, this request must do nothing
-- ARGV[1]    from   the releasing owner, which must hold all values
-- ARGV[2]    to     the new owner
-- ARGV[3]    lease  milliseconds until the locks on the values expire
-- ARGV[4..]  value  the values that are locked together as the group, each given as its field in the hash
-- reply      1      grant: the new owner holds the group with hold count 1
-- reply      0      refusal: "from" no longer holds all values, or the tombstone exists; nothing was changed
--
-- The values are never free during a hand-off, so the script publishes nothing.
--
-- Java: Redisson sees a new owner and a new expiry time for each value. Its waiters are not woken.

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
