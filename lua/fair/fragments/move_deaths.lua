-- moveDeaths adds "by" milliseconds to every queue deadline in KEYS[3]. It returns the waiters in
-- the order of their deadlines.
local function moveDeaths(by)
    local all, text = redis.call('zrange', KEYS[3], '0', '-1'), string.format('%.0f', by)
    for i = 1, #all do
        redis.call('zincrby', KEYS[3], text, all[i])
    end
    return all
end

-- readDeferred reads the postponed reduction of the queue deadlines from KEYS[deferred]; see
-- fair/fragments/advance.lua. It returns nil, or a table with these fields:
--   late    milliseconds that must still be subtracted from every deadline
--   grants  number of further grants that may postpone their reduction
--   wait    the head's wait time in milliseconds
-- The second result is set if the key exists, even with other data that must not be overwritten.
local function readDeferred()
    local text = redis.pcall('get', KEYS[deferred])
    if type(text) ~= 'string' then
        return nil, text
    end
    local late, grants, headWaits = text:match('^(%d+) (%d+) (%d+)$')
    return late and {late = tonumber(late), grants = tonumber(grants), wait = tonumber(headWaits)}, true
end
