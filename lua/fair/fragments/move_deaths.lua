-- moveDeaths adds "by" milliseconds to every queue deadline in KEYS[3]. It returns the waiters in
-- the order of their deadlines.
local function moveDeaths(by)
    local all, text = redis.call('zrange', KEYS[3], '0', '-1'), string.format('%.0f', by)
    for i = 1, #all do
        redis.call('zincrby', KEYS[3], text, all[i])
    end
    return all
end

-- readDeferred reads KEYS[deferred], which lets a long queue update its deadlines once for several
-- grants; see fair/fragments/advance.lua. It returns nil, or a table with these fields:
--   late    milliseconds that must still be subtracted from every deadline
--   grants  number of further grants that may add to "late" instead of updating the deadlines
--   wait    the head's wait time in milliseconds
-- The second result tells whether the key exists. If the key exists but the first result is nil,
-- the key contains unrelated data, which the caller must not overwrite.
local function readDeferred()
    local text = redis.pcall('get', KEYS[deferred])
    if type(text) ~= 'string' then
        return nil, text
    end
    local late, grants, headWaits = text:match('^(%d+) (%d+) (%d+)$')
    return late and {late = tonumber(late), grants = tonumber(grants), wait = tonumber(headWaits)}, true
end
