-- Takes a plain lock for an owner that holds nothing of it yet.
--
-- KEYS[1]  lock    hash of the lock
-- KEYS[2]  latch   set when this request was settled: then it must not take effect any more
-- ARGV[1]  lease   milliseconds until the lock expires by itself
-- ARGV[2]  owner   field of the owner
-- ARGV[3]  strict  1 to refuse a lock of another kind, 0 to wait for it as Redisson does
-- reply    nil     taken: the owner's count is 1
-- reply    integer taken by somebody else: remaining TTL in ms, -1 without one, -2 when blocked
-- reply    error   WRONGTYPE and what the key is instead; nothing was changed
--
-- An owner that stands in the hash although its client knows of no hold is a left-over of that same
-- owner (its trust ended before the TTL did): the lock is its own, and is counted from 1 again.

-- The wait list makes this check itself, in the command that also looks for the list.
--- @label vacancy
local vacant = redis.call('exists', KEYS[1], KEYS[2]) == 0
--- @include fragments/expire.lua
local lease, owner = ARGV[1], ARGV[2]

if not vacant then
    --- @include fragments/of_lock.lua
    --- @include fragments/kind.lua
    --- @include fragments/refuse.lua
    local strict = ARGV[3] == '1'
    local fields = redis.pcall('hlen', KEYS[1])
    if type(fields) ~= 'number' then
        -- The client may take this for the lock of another library, and wait.
        if redis.call('type', KEYS[1]).ok == 'string' and redis.call('pttl', KEYS[1]) ~= -1 then
            return redis.error_reply('WRONGTYPE the key is a string with a TTL')
        end
        fields = redis.call('hlen', KEYS[1]) -- raises the error, unless the key has just expired
    end
    if strict and fields > 1 or fields > 0 and not isLock(fields, true) then
        return refuse(kind(fields))
    end
    if fields > 0 and redis.call('hexists', KEYS[1], owner) == 0 or redis.call('exists', KEYS[2]) == 1 then
        return redis.call('pttl', KEYS[1])
    end
end
redis.call('hset', KEYS[1], owner, '1')
return expire(lease)
