-- Grants all values of a group, or none. The owner must have no hold of this group yet.
--
-- KEYS[1]    lock     hash shared by all groups with this lock name
-- KEYS[2]    latch    tombstone: if it exists, this request must do nothing
-- KEYS[3]    note     cache: while this key exists, the script skips the slow check that a large hash is really a lock
-- ARGV[1]    lease    milliseconds until the locks on the values expire
-- ARGV[2]    owner    the owner's id, with a suffix that identifies the group
-- ARGV[3]    prefix   the owner's id without the group's suffix; finds the owner's holds of other groups
-- ARGV[4..]  value    the values that are locked together as the group, each given as its field in the hash
-- reply      nil      grant, with hold count 1
-- reply      integer  refusal: ms until the leases on all wanted values have expired; if the tombstone exists, the hash's TTL instead
-- reply      error    WRONGTYPE: the key holds another kind of lock, or other data; nothing was changed
-- reply      error    "REENTRY n": this owner already holds the n-th given value (from 1) as part of another group
--
-- Each locked value has three fields in the hash:
--   <value>                      the owner
--   <value>:<owner>:expire_time  when the lease expires, in milliseconds since the epoch
--   <value>:<owner>:lock_count   the hold count
--
-- A value is free after its expiry time, although its fields remain. A grant deletes the previous
-- owner's fields. Otherwise a hash that is always in use would grow without limit, and Redisson
-- would continue from the old hold count if that owner returned. If the requesting owner itself has
-- left-over fields, its hold count restarts at 1.
--
-- Java: Redisson's getMultiLock(name, values) uses the same fields, with the JVM's clock. This
-- script uses the server's clock, so the clocks of Go clients do not matter.

--- @include fragments/expire.lua
--- @include fragments/now.lua
local lease, owner, prefix = tonumber(ARGV[1]), ARGV[2], ARGV[3]

-- Reject other kinds of locks. A grouped lock has at least three fields, while a plain lock has one
-- field, and a read/write lock has the field "mode".
local fields = redis.call('hlen', KEYS[1])
if fields > 0 then
    --- @include fragments/refuse.lua
    if fields == 1 or redis.call('hexists', KEYS[1], 'mode') == 1 then
        return refuse(kind(fields))
    end
    -- Check that the hash is a lock, and not an application's data. The check is too slow to repeat
    -- on every attempt if the hash has more than 16 fields. So KEYS[3] then caches a passed check
    -- for one second, plus one millisecond for each field.
    if fields <= 16 or redis.call('exists', KEYS[3]) == 0 then
        if not isLock(fields) then
            return refuse(noLock)
        end
        if fields > 16 then
            redis.call('set', KEYS[3], '1', 'px', string.format('%.0f', 1000 + fields))
        end
    end
end
-- Find other owners of the wanted values. "last" is the time when the last of their leases expires.
-- "stale" collects "<value>:<owner>" for each, so that a grant can delete their fields.
local last = 0
local stale = {}
for i = 4, #ARGV do
    local value = ARGV[i]
    local holder = redis.call('hget', KEYS[1], value)
    if holder and holder ~= owner then
        local ends = tonumber(redis.call('hget', KEYS[1], value .. ':' .. holder .. ':expire_time') or 0)
        if ends > now and holder:sub(1, #prefix) == prefix then
            return redis.error_reply('REENTRY ' .. (i - 3))
        end
        last = math.max(last, ends)
        stale[#stale + 1] = value .. ':' .. holder
    end
end
-- "left" is the hash's TTL, or -2 if the hash does not exist. PTTL is skipped for a hash without
-- fields, because Kvrocks (a Redis-compatible server) would still report the old TTL.
local left = fields > 0 and redis.call('pttl', KEYS[1]) or -2
if redis.call('exists', KEYS[2]) == 1 then
    return left
end
if last > now then
    if left >= 0 then
        return math.min(last - now, left)
    end
    return last - now
end

if stale[1] then
    --- @include fragments/begin_write.lua
    beginWrite()
end
local ends = string.format('%.0f', now + lease)
if left >= 0 and left < lease then
    redis.call('pexpire', KEYS[1], ARGV[1])
end
for i = 4, #ARGV do
    local holding = ARGV[i] .. ':' .. owner
    redis.call('hset', KEYS[1], ARGV[i], owner, holding .. ':expire_time', ends, holding .. ':lock_count', '1')
    -- If this script created the hash (left is -2), set the TTL right after the first value (i is
    -- 4), so that a later error cannot leave a hash that never expires.
    local refusal = i == 4 and left == -2 and expire(ARGV[1])
    if refusal then
        return refusal
    end
end
-- Delete the previous owners' fields only after the new owner is written. In the opposite order, an
-- error between the steps would leave a value with an owner but no expiry time.
for _, holding in ipairs(stale) do
    redis.call('hdel', KEYS[1], holding .. ':expire_time', holding .. ':lock_count')
end
-- A very short lease can expire during this script, and HSET then recreates the hash without a TTL.
-- Delete such a hash; see fragments/set_hold.lua.
if left ~= -1 and redis.call('pttl', KEYS[1]) < 0 then
    --- @include fragments/undo.lua
end
return nil
