-- fewReaders returns the fields and values of the read lock KEYS[1] if the lock has at most eight
-- read holds, which is the most that the script read_trim can handle. Otherwise it returns nil.
-- length is the number of fields, including the field "mode".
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

-- sweepDue reports whether it is time to run read_sweep, which removes expired readers from the
-- lock KEYS[1]. length is the lock's number of fields.
--
-- A separate key, the sweep timer, limits how often sweeps run. text is that key's value, and left
-- is its TTL. The TTL serves as a countdown, and the value says at which TTL the next sweep is due.
-- For example, the TTL 40020 and the value 40000 mean "in 20 ms". A sweep is also due if the key
-- does not exist.
--
-- If a sweep is due, sweepDue also returns the value and the TTL with which the caller restarts the
-- timer. The value is the lock's TTL plus 10 seconds, so the timer expires later than the lock. The
-- TTL is that value plus the pause until the next sweep. A sweep costs the server a few
-- microseconds for each reader, so the pause is 1 ms for each field, from 20 ms up to 5 seconds.
local function sweepDue(length, text, left)
    if text and (type(text) ~= 'string' or not text:find('^%d+$') or left < 0 or left > tonumber(text)) then
        return false
    end
    local due = math.max(redis.call('pttl', KEYS[1]), 0) + 10000
    return true, string.format('%.0f', due), string.format('%.0f', due + math.max(20, math.min(length, 5000)))
end
