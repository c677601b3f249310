-- Takes the write side of a read/write lock for an owner that holds nothing of that side yet.
--
-- KEYS[1]  lock    hash of the lock: mode, a field for each reader, at most one for a writer
-- KEYS[2]  latch   set when this request was settled: then it must not take effect any more
-- KEYS[3]  note    says when the lock is to be swept next
-- ARGV[1]  lease   milliseconds until the lock expires by itself
-- ARGV[2]  writer  field of the owner as a writer
-- ARGV[3]  strict  1 to refuse a lock without a mode, 0 to enter it as Redisson does
-- reply    nil     taken: the writer's count is 1
-- reply    integer taken by readers or another writer: remaining TTL in milliseconds, -1 when the hash has none
-- reply    list    taken by many readers, who can be dead: the TTL; it is time for read_sweep
-- reply    error   WRONGTYPE and what the hash is instead; nothing was changed

-- The wait list makes this check itself, in the command that also looks for the list.
--- @label vacancy
local vacant = redis.call('exists', KEYS[1], KEYS[2]) == 0
local lease, writer, strict = ARGV[1], ARGV[2], ARGV[3] == '1'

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
    if not isLock(fields, mode == 'read' or mode == 'write') then
        return refuse(noLock)
    end
end
if mode == 'read' then
    --- @include readwrite/fragments/few_readers.lua
    if not fewReaders(fields) then
        -- The TTL of such a lock can be that of a reader that has left. Only a sweep shows its end.
        local ttl = redis.call('pttl', KEYS[1])
        local due, value, life = sweepDue(fields, redis.pcall('get', KEYS[3]), redis.call('pttl', KEYS[3]))
        if not due then
            return ttl >= 0 and math.min(ttl, 1000) or 1000
        end
        redis.pcall('set', KEYS[3], value, 'px', life)
        return {ttl}
    end
end
local open = not mode or redis.call('hexists', KEYS[1], writer) == 1
if not open or not vacant and redis.call('exists', KEYS[2]) == 1 then
    return redis.call('pttl', KEYS[1])
end
redis.call('hset', KEYS[1], 'mode', 'write', writer, '1')
if fields <= 2 or redis.call('pttl', KEYS[1]) < tonumber(lease) then
    local set = redis.pcall('pexpire', KEYS[1], lease)
    if type(set) == 'table' and set.err then
        if not mode then -- nothing may stay without a TTL
            redis.call('del', KEYS[1])
        end
        return set
    end
end
return nil
