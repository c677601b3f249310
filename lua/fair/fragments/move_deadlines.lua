-- moveDeadlines adds "by" milliseconds to every queue deadline in KEYS[3]. It returns the waiters
-- in the order of their deadlines.
local function moveDeadlines(by)
    local all, text = redis.call('zrange', KEYS[3], '0', '-1'), string.format('%.0f', by)
    for i = 1, #all do
        redis.call('zincrby', KEYS[3], text, all[i])
    end
    return all
end
