-- Moves the times of death KEYS[3] of all waiters by some milliseconds. Lua can pass about 8000
-- values to a command.
local function moveDeaths(by)
    local all = redis.call('zrange', KEYS[3], '0', '-1', 'withscores')
    for i = 1, #all, 2 do
        all[i], all[i + 1] = string.format('%.0f', all[i + 1] + by), all[i]
    end
    for i = 1, #all, 4000 do
        redis.call('zadd', KEYS[3], unpack(all, i, math.min(i + 3999, #all)))
    end
end
