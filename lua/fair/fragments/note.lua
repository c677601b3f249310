-- The note KEYS[5] says since when a free lock has waited for the head of its queue. It is in Redis
-- because the callers that find this out can each be gone in a moment. It has: since when the lock
-- is free; when a caller was last told to look at the head; when the head got its last call, or 0;
-- the head's time of death; the head. The last two name one stay at the head: the same owner has
-- another time of death when it waits again.
local function readNote()
    local text = redis.pcall('get', KEYS[5])
    text = type(text) == 'table' and '' or text
    local since, looked, called, death, head = (text or ''):match('^(%d+) (%d+) (%d+) (%d+) (.+)$')
    if since then
        return {
            since = tonumber(since), looked = tonumber(looked), called = tonumber(called),
            death = tonumber(death), head = head,
        }
    end
    return nil, text -- the key is not there, or it is not ours to write
end

-- The note ends when the head counts as dead anyway.
local function writeNote(note, at)
    local text = string.format('%.0f %.0f %.0f %.0f ', note.since, note.looked, note.called, note.death)
    redis.call('set', KEYS[5], text .. note.head, 'px', string.format('%.0f', math.max(note.death - at, 1)))
end
