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
