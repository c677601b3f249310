-- Grants all values of a group, or none. The owner must have no hold of this group yet.
--
-- KEYS[1]    lock     hash shared by all groups with this lock name
-- KEYS[2]    latch    tombstone: if it exists, this request must do nothing
-- KEYS[3]    note     cached check: if this key exists, the large hash was recently verified to be a lock
-- ARGV[1]    lease    milliseconds until the locks on the values expire
-- ARGV[2]    owner    the owner's id, with a suffix that identifies the group
-- ARGV[3]    prefix   the owner's id without the group's suffix; finds the owner's holds of other groups
-- ARGV[4..]  value    the hash field of each value in the group
-- reply      nil      grant, with hold count 1
-- reply      integer  refusal: ms until all wanted values are free; the hash's TTL if the tombstone exists
-- reply      error    WRONGTYPE: the key holds another kind of lock, or other data; nothing was changed
-- reply      error    REENTRY and the index (from 1) of a value that this owner holds in another group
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
    --- @include fragments/of_lock.lua
    --- @include fragments/kind.lua
    --- @include fragments/refuse.lua
    if fields == 1 or redis.call('hexists', KEYS[1], 'mode') == 1 then
        return refuse(kind(fields))
    end
    -- Verifying a large hash on every attempt would be too slow. So for more than 16 fields,
    -- KEYS[3] caches the result for one second, plus one millisecond for each field.
    if fields <= 16 or redis.call('exists', KEYS[3]) == 0 then
        if not isLock(fields) then
            return refuse(noLock)
        end
        if fields > 16 then
            redis.call('set', KEYS[3], '1', 'px', string.format('%.0f', 1000 + fields))
        end
    end
end
-- Find other owners of the wanted values. last is their latest expiry time, and stale lists the
-- prefixes of their fields, which a grant deletes.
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
-- Use -2 (no key) for an empty hash, because Kvrocks still reports the old TTL of such a hash.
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
    -- A new hash (left is -2) gets its TTL directly after its first value is written.
    local refusal = i == 4 and left == -2 and expire(ARGV[1])
    if refusal then
        return refusal
    end
end
-- Delete the previous owners' fields last. If the script fails earlier, each value's owner still
-- has an expiry time.
for _, holding in ipairs(stale) do
    redis.call('hdel', KEYS[1], holding .. ':expire_time', holding .. ':lock_count')
end
-- A very short lease can expire during this script, and HSET then recreates the hash without a TTL.
-- Delete such a hash; see fragments/set_hold.lua.
if left ~= -1 and redis.call('pttl', KEYS[1]) < 0 then
    redis.call('del', KEYS[1])
end
return nil
