-- Takes the head out of the queue KEYS[2], and out of the times of death KEYS[3]. The first ZREM
-- changes nothing. If the user may not run it, the script ends while the two keys still agree.
local function dropHead(head)
    redis.call('zrem', KEYS[3], '')
    redis.call('lpop', KEYS[2])
    redis.call('zrem', KEYS[3], head)
end

-- Drops the dead from the front of the queue. Returns the first waiter that is left, and its time
-- of death if it has one.
local function liveHead(now)
    while true do
        local head = redis.call('lindex', KEYS[2], '0')
        local death = head and tonumber(redis.call('zscore', KEYS[3], head))
        if not death or death > now then
            return head, death
        end
        dropHead(head)
    end
end
