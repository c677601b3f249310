-- Returns the hash KEYS[1] of a read lock if read_trim can name the markers of all its read holds.
local function fewReaders(length)
    if length > 9 then
        return nil
    end
    local hash, holds = redis.call('hgetall', KEYS[1]), 0
    for i = 2, #hash, 2 do
        holds = holds + (tonumber(hash[i]) or 0)
    end
    return holds <= 8 and hash or nil
end

-- Says whether it is time to sweep a lock with more, by the value and the TTL of its note. The
-- value is the TTL at which the next sweep is due. A sweep costs the server some microseconds for
-- each reader, and the pause is a millisecond for each. The second result is the value of a new
-- note, if there must be one, and the third its TTL, which outlasts the lock's.
local function sweepDue(length, text, left)
    if text and (type(text) ~= 'string' or not text:find('^%d+$') or left < 0 or left > tonumber(text)) then
        return false
    end
    local due = math.max(redis.call('pttl', KEYS[1]), 0) + 10000
    return true, string.format('%.0f', due), string.format('%.0f', due + math.max(20, math.min(length, 5000)))
end
