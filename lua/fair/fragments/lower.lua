-- fairLower sets the owner's hold count in the fair lock KEYS[1], and releases the lock at count 0.
-- The first result is 1 (released), 0 (still held) or -1 (not held, or the tombstone KEYS[4]
-- exists). The second result is the waiter to wake, or an empty string. The third result is true if
-- further fields were found beside the owner's field. Needs fair/fragments/live_head.lua and
-- fragments/set_hold.lua.
local function fairLower(now, owner, count, lease, strict)
    local head = liveHead(now) or ''
    local found = redis.call('hmget', KEYS[1], owner, 'mode')
    if not found[1] or strict and found[2] then
        return -1, redis.call('exists', KEYS[1]) == 0 and head or '', found[1] and true
    end
    if redis.call('exists', KEYS[4]) == 1 then
        return -1, ''
    end
    if count ~= '0' then
        setHold(owner, count, lease)
        return 0, ''
    end
    -- Delete the whole hash if the owner's field is its only field. As Redisson does, also delete
    -- the hash if it is a read/write lock, which is possible here only if strict is false.
    if redis.call('hlen', KEYS[1]) == 1 or found[2] == 'read' or found[2] == 'write' then
        redis.call('del', KEYS[1])
        return 1, head
    end
    -- Another program has added fields to the hash, so remove only the owner's field.
    redis.call('hdel', KEYS[1], owner)
    return 1, head, true
end
