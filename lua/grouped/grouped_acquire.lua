-- Takes the values of a group for an owner that holds nothing of it yet: all of them, or none.
--
-- KEYS[1]    lock     hash of all groups of one name
-- KEYS[2]    latch    set when this request was settled: then it must not take effect any more
-- KEYS[3]    note     exists for a while after a big hash was found to be a lock
-- ARGV[1]    lease    milliseconds until the values are free by themselves
-- ARGV[2]    owner    owner of the group
-- ARGV[3]    prefix   what this owner's fields begin with, whatever the group
-- ARGV[4..]  value    fields of the values
-- reply      nil      taken: the owner's count is 1
-- reply      integer  a value is held: ms until all are free, or the hash's TTL when blocked
-- reply      error    WRONGTYPE and what the hash is instead; nothing was changed
-- reply      error    REENTRY and the number of a value that the same owner holds in another group
--
-- A value's field names its owner; beside it stand until when, in ms since the epoch, and how
-- often. A time that has passed frees the value, although its fields are still there. now is the
-- server's, so that clients' clocks don't matter among those that do the same; Redisson takes its
-- own. What an earlier owner has left is removed here: a name that is always in use would collect
-- it for ever, since the hash as a whole never expires, and Redisson would count on from it if that
-- owner came back. An owner that stands there although its client knows of no hold is a left-over
-- of that same owner, counted from 1 again.

--- @include fragments/expire.lua
--- @include fragments/now.lua
local lease, owner, prefix = tonumber(ARGV[1]), ARGV[2], ARGV[3]

-- A group has three fields for each value. One field alone is a plain lock, and mode is that of a
-- read/write lock.
local fields = redis.call('hlen', KEYS[1])
if fields > 0 then
    --- @include fragments/of_lock.lua
    --- @include fragments/kind.lua
    --- @include fragments/refuse.lua
    if fields == 1 or redis.call('hexists', KEYS[1], 'mode') == 1 then
        return refuse(kind(fields))
    end
    -- To read a big hash for each entry would take too long. So the note stands for that.
    if fields <= 16 or redis.call('exists', KEYS[3]) == 0 then
        if not isLock(fields) then
            return refuse(noLock)
        end
        if fields > 16 then
            redis.call('set', KEYS[3], '1', 'px', string.format('%.0f', 1000 + fields))
        end
    end
end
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
-- For a hash that lost its last field, Kvrocks still says the TTL that it had.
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
    local refusal = i == 4 and left == -2 and expire(ARGV[1])
    if refusal then
        return refusal
    end
end
for _, holding in ipairs(stale) do -- last, so that no value names an owner without a time
    redis.call('hdel', KEYS[1], holding .. ':expire_time', holding .. ':lock_count')
end
if left ~= -1 and redis.call('pttl', KEYS[1]) < 0 then -- the lease was over before the last value, see set_hold
    redis.call('del', KEYS[1])
end
return nil
