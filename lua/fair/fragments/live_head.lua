-- dropHead removes the head from the fair queue KEYS[2] and from the deadlines KEYS[3]. The first
-- ZREM only tests the permission: if the ACL denies ZREM, the script fails before either key
-- changes.
local function dropHead(head)
    redis.call('zrem', KEYS[3], '')
    redis.call('lpop', KEYS[2])
    redis.call('zrem', KEYS[3], head)
end

-- liveHead drops waiters from the front of the queue while their deadlines have passed. It returns
-- the remaining head and its deadline. The head is false if the queue is empty, and the deadline is
-- nil if the head has none.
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
