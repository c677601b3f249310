-- Drops the dead from the front of the queue KEYS[2], and from their times of death KEYS[3].
-- Returns the first waiter that is left, and its time of death if it has one.
local function liveHead(now)
    while true do
        local head = redis.call('lindex', KEYS[2], '0')
        local death = head and tonumber(redis.call('zscore', KEYS[3], head))
        if not death or death > now then
            return head, death
        end
        redis.call('zrem', KEYS[3], head)
        redis.call('lpop', KEYS[2])
    end
end
