-- fewReaders returns the fields and values of the read lock KEYS[1] if the lock has at most eight
-- read holds, which is the limit of read_trim. Otherwise it returns nil. length is the number of
-- fields, including the field mode.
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
-- lock KEYS[1]. length is the lock's number of fields. text and left are the value and the TTL of
-- the sweep timer, a key beside the lock. A sweep is due if that key does not exist, or if its TTL
-- has fallen to its value.
--
-- If a sweep is due, sweepDue also returns the timer's next value and TTL. The timer outlasts the
-- lock by over 10 seconds. A sweep costs the server a few microseconds for each reader, so the
-- pause between sweeps grows too: 1 ms for each field, from 20 ms up to 5 seconds.
local function sweepDue(length, text, left)
    if text and (type(text) ~= 'string' or not text:find('^%d+$') or left < 0 or left > tonumber(text)) then
        return false
    end
    local due = math.max(redis.call('pttl', KEYS[1]), 0) + 10000
    return true, string.format('%.0f', due), string.format('%.0f', due + math.max(20, math.min(length, 5000)))
end
