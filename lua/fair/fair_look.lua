-- Checks whether the head of a free fair lock's queue is dead. The script wakes the head again, and
-- counts the receivers of that message.
--
-- KEYS[1]  lock      hash of the lock
-- KEYS[2]  queue     fair queue: list of the waiting owners; the first is the head
-- KEYS[3]  timeouts  sorted set of queue deadlines: when each waiter counts as dead, in ms since the epoch
-- KEYS[4]  channel   the head's own channel
-- KEYS[5]  note      head record: stores since when the free lock has waited for the head of the queue
-- ARGV[1]  owner     owner field of the head to check
-- ARGV[2]  publish   commands that send the message: PUBLISH, SPUBLISH, or both separated by a space
-- ARGV[3]  wait      milliseconds for which a free lock waits for a head that is not subscribed
-- reply    -1        the head is subscribed or still has time, or the lock no longer waits for this head
-- reply    n         the head was sent its final wake-up; check again in n milliseconds
-- reply    0         the head is dead: it did not take the lock after its final wake-up
--
-- The count of receivers omits a waiter that subscribes at a replica, although that waiter gets the
-- message. So a head counts as dead only if the lock is still free 250 ms after a final wake-up.
--
-- Java: A Redisson waiter at the head receives the usual release message 0, and tries to take the
-- lock.

--- @include fair/fragments/note.lua
--- @include fragments/now.lua
local owner, commands, wait = ARGV[1], ARGV[2], tonumber(ARGV[3])
-- The head has this many milliseconds to take the lock after its final wake-up.
local moment = 250

if redis.call('hlen', KEYS[1]) > 0 or redis.call('lindex', KEYS[2], '0') ~= owner then
    return -1
end
local note = readNote()
if not note or note.head ~= owner or note.death ~= tonumber(redis.call('zscore', KEYS[3], owner)) then
    return -1
end
-- If publishing fails, assume that the head is subscribed, because the error proves nothing.
local heard = commands ~= 'PUBLISH' and redis.pcall('spublish', KEYS[4], '0') ~= 0
heard = commands ~= 'SPUBLISH' and redis.pcall('publish', KEYS[4], '0') ~= 0 or heard

-- called is the time of the final wake-up, or 0 while the head is subscribed or still has time.
local called = 0
if not heard and now - note.since > wait then
    called = note.called > 0 and math.min(note.called, now) or now
end
if called ~= note.called then
    note.called = called
    writeNote(note, now)
end
return called == 0 and -1 or math.max(called + moment - now, 0)
