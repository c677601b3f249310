-- Lowers the hold count of a fair lock; 0 frees it. Returns what the replies of fair_release begin
-- with, and the waiter to wake, if any.
local function fairLower(now, owner, count, lease, strict)
    local head = liveHead(now) or ''
    local found = redis.call('hmget', KEYS[1], owner, 'mode')
    if not found[1] or strict and found[2] then
        return -1, redis.call('exists', KEYS[1]) == 0 and head or ''
    end
    if redis.call('exists', KEYS[4]) == 1 then
        return -1, ''
    end
    if count ~= '0' then
        setHold(owner, count, lease)
        return 0, ''
    end
    if redis.call('hlen', KEYS[1]) == 1 or found[2] == 'read' or found[2] == 'write' then
        redis.call('del', KEYS[1])
    else -- somebody has written into the hash meanwhile
        redis.call('hdel', KEYS[1], owner)
    end
    return 1, head
end
