-- Sets the hold count and the lease of a group that the owner already holds.
--
-- KEYS[1]    lock   hash shared by all groups with this lock name
-- KEYS[2]    latch  tombstone: if it exists, this request must do nothing
-- ARGV[1]    lease  milliseconds until the locks on the values expire
-- ARGV[2]    owner  the owner's id, with a suffix that identifies the group
-- ARGV[3]    count  the owner's hold count after this request
-- ARGV[4]    add    1: a re-entry, which never shortens the lease; 0: set the lease even if it is shorter
-- ARGV[5..]  value  the values that are locked together as the group, each given as its field in the hash
-- reply      1      grant: the owner has the given hold count
-- reply      0      refusal: the owner no longer holds all values, or the tombstone exists; nothing changed
--
-- Java: Redisson sees the new lock_count and expire_time of each value. Nothing is published.

--- @include grouped/fragments/set_group.lua
--- @include fragments/now.lua
local owner, count, add = ARGV[2], ARGV[3], ARGV[4] == '1'
local ends = now + tonumber(ARGV[1])

-- Check that the owner holds every value, and collect in "due" the expiry fields to update.
local due = {}
for i = 5, #ARGV do
    local field = ARGV[i] .. ':' .. owner .. ':expire_time'
    local found = redis.call('hmget', KEYS[1], ARGV[i], field)
    if found[1] ~= owner then
        return 0
    end
    if not add or tonumber(found[2] or 0) < ends then
        due[#due + 1] = field
    end
end
if redis.call('exists', KEYS[2]) == 1 then
    return 0
end
setGroup(ARGV[1], function()
    for i = 5, #ARGV do
        redis.call('hset', KEYS[1], ARGV[i] .. ':' .. owner .. ':lock_count', count)
    end
    for _, field in ipairs(due) do
        redis.call('hset', KEYS[1], field, string.format('%.0f', ends))
    end
end)
return 1
