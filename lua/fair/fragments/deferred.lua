-- readDeferred reads KEYS[deferred], which lets a long queue update its deadlines once for several
-- waiters; see fair/fragments/advance.lua. It returns nil, or a table with these fields:
--   late  milliseconds that must still be subtracted from every deadline
--   room  number of further waiters whose time may be added to "late" before the update
--   wait  the head's wait time in milliseconds
-- The second result tells whether the key exists. If the key exists but the first result is nil,
-- the key contains unrelated data, which the caller must not overwrite.
local function readDeferred()
    local text = redis.pcall('get', KEYS[deferred])
    if type(text) ~= 'string' then
        return nil, text
    end
    local late, room, headWaits = text:match('^(%d+) (%d+) (%d+)$')
    return late and {late = tonumber(late), room = tonumber(room), wait = tonumber(headWaits)}, true
end
