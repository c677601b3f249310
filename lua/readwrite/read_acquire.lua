-- Takes the read side of a read/write lock for an owner that holds nothing of that side yet.
--
-- KEYS[1]  lock    hash of the lock: mode, a field for each reader, at most one for a writer
-- KEYS[2]  marker  lives as long as the owner's read holds
-- KEYS[3]  latch   set when this request was settled: then it must not take effect any more
-- KEYS[4]  note    exists for a while after a big hash was found to be a lock
-- ARGV[1]  lease   milliseconds until the hold expires by itself
-- ARGV[2]  owner   field of the owner
-- ARGV[3]  writer  field of the same owner as a writer
-- ARGV[4]  strict  1 to refuse a lock without a mode, 0 to enter it as Redisson does
-- ARGV[5]  writes  1 if the owner believes that it holds the write side: it enters only if it does
-- reply    nil     taken: the owner's count is 1
-- reply    integer not taken: remaining TTL in milliseconds, -1 when the hash has none, -2 when there is no hash
-- reply    error   WRONGTYPE and what the hash is instead; nothing was changed
--
-- Redisson has a marker for each hold of an owner, and looks for those from 1 to the count. One
-- marker, for the longest lease, says the same.

-- The wait list makes this check itself, in the command that also looks for the list.
--- @label vacancy
local vacant = redis.call('exists', KEYS[1], KEYS[3]) == 0
local lease, owner, writer = ARGV[1], ARGV[2], ARGV[3]
local strict, writes = ARGV[4] == '1', ARGV[5] == '1'

local fields = vacant and 0 or redis.call('hlen', KEYS[1])
local mode = fields > 0 and redis.call('hget', KEYS[1], 'mode')
if fields > 0 then
    --- @include fragments/of_lock.lua
    --- @include fragments/kind.lua
    --- @include fragments/refuse.lua
    -- In miniredis, a lock can expire between two commands. That is no lock of another kind.
    if strict and not mode and redis.call('exists', KEYS[1]) == 1 then
        return refuse(kind(fields))
    end
    -- To read a big hash for each entry would take too long. So the note stands for that.
    if fields <= 16 or redis.call('exists', KEYS[4]) == 0 then
        if not isLock(fields) then
            return refuse(noLock)
        end
        if fields > 16 then
            redis.call('set', KEYS[4], '1', 'px', string.format('%.0f', 1000 + fields))
        end
    end
end
local open = (not writes and (not mode or mode == 'read')) or redis.call('hexists', KEYS[1], writer) == 1
if not open or not vacant and redis.call('exists', KEYS[3]) == 1 then
    return redis.call('pttl', KEYS[1])
end
redis.call('set', KEYS[2], '1', 'px', lease)
redis.call('hset', KEYS[1], 'mode', mode or 'read', owner, '1')
-- Other readers, or the owner's own write hold, may last longer.
if not mode or redis.call('pttl', KEYS[1]) < tonumber(lease) then
    local set = redis.pcall('pexpire', KEYS[1], lease)
    if type(set) == 'table' and set.err then
        -- Nothing may stay without a TTL.
        redis.call('hdel', KEYS[1], owner)
        if not mode or redis.call('hlen', KEYS[1]) == 1 then
            redis.call('hdel', KEYS[1], 'mode')
        end
        return set
    end
end
return nil
