-- readNote reads the record in KEYS[5] that helps to detect a crashed head of the queue. The record
-- says how long the head has left the free lock untaken, and is unrelated to a holder's note. It is
-- stored in Redis because a single client may not wait long enough to measure that time. The result
-- has these fields, with times in milliseconds since the epoch:
--   since     when the lock was first seen free
--   looked    when a caller was last asked to check the head with fair_look
--   called    when fair_look gave the head its last 250 ms to take the lock, or 0
--   deadline  the head's queue deadline, which tells this wait from the owner's later waits
--   head      the head's owner field
local function readNote()
    local text = redis.pcall('get', KEYS[5])
    text = type(text) == 'table' and '' or text
    local since, looked, called, deadline, head = (text or ''):match('^(%d+) (%d+) (%d+) (%d+) (.+)$')
    if since then
        return {
            since = tonumber(since), looked = tonumber(looked), called = tonumber(called),
            deadline = tonumber(deadline), head = head,
        }
    end
    -- No record exists. text is false for a missing key, and a string if the key holds other data,
    -- which must not be overwritten.
    return nil, text
end

-- writeNote stores the record that readNote reads; "at" is the current time. The record expires at
-- the head's queue deadline, because the head is then dropped from the queue anyway. But it lasts
-- at least 30 seconds, because a head can outlive that deadline by its renewed one.
local function writeNote(note, at)
    local text = string.format('%.0f %.0f %.0f %.0f ', note.since, note.looked, note.called, note.deadline)
    redis.call('set', KEYS[5], text .. note.head, 'px', string.format('%.0f', math.max(note.deadline - at, 30000)))
end
