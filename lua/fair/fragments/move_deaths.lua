-- Moves the times of death KEYS[3] of all waiters by some milliseconds, and returns the waiters.
local function moveDeaths(by)
    local all, text = redis.call('zrange', KEYS[3], '0', '-1'), string.format('%.0f', by)
    for i = 1, #all do
        redis.call('zincrby', KEYS[3], text, all[i])
    end
    return all
end

-- In a long queue, grants put off their moves: see fair_advance. The note KEYS[deferred] has by how
-- many ms all times of death are too late, how many more grants may add to that, and the wait of
-- the head. The second result says that the key is there, also if it is not ours to write.
local function readDeferred()
    local text = redis.pcall('get', KEYS[deferred])
    if type(text) ~= 'string' then
        return nil, text
    end
    local late, grants, headWaits = text:match('^(%d+) (%d+) (%d+)$')
    return late and {late = tonumber(late), grants = tonumber(grants), wait = tonumber(headWaits)}, true
end
