-- Checks whether the first waiter of a free fair lock is dead. The script sends the release message
-- to that waiter again, and counts the receivers of the message.
--
-- KEYS[1]  lock      hash of the lock
-- KEYS[2]  queue     fair queue: list of the waiting owners; the first is the head
-- KEYS[3]  timeouts  sorted set of queue deadlines: when each waiter counts as dead, in ms since the epoch
-- KEYS[4]  channel   the head's own channel
-- KEYS[5]  note      records since when the first waiter has left the free lock untaken; used to detect a crashed waiter
-- ARGV[1]  owner     owner field of the head to check
-- ARGV[2]  publish   commands that send the message: PUBLISH, SPUBLISH, or both separated by a space
-- ARGV[3]  wait      milliseconds for which the lock must have been free before an unsubscribed head can count as dead
-- reply    -1        not dead: the head is subscribed, "wait" has not passed, or the lock or the head has changed
-- reply    n         undecided: the head seems dead, but has n more milliseconds to take the lock; check again then
-- reply    0         dead: the head is not subscribed, and took the lock neither within "wait" nor in a further 250 ms
--
-- A count of 0 receivers does not prove a crash: a waiter that subscribes at a replica gets the
-- message, but is not counted. So after "wait" has passed, the head gets a grace period of 250 ms
-- in which to react to the message.
--
-- Java: A Redisson waiter at the head receives the usual release message 0, and tries to take the
-- lock.

--- @include fair/fragments/note.lua
--- @include fragments/now.lua
local owner, commands, wait = ARGV[1], ARGV[2], tonumber(ARGV[3])
-- The grace period: a head that seems dead has this many more milliseconds to take the lock.
local moment = 250

if redis.call('hlen', KEYS[1]) > 0 or redis.call('lindex', KEYS[2], '0') ~= owner then
    return -1
end
local note = readNote()
if not note or note.head ~= owner or note.deadline ~= tonumber(redis.call('zscore', KEYS[3], owner)) then
    return -1
end
-- If publishing fails, assume that the head is subscribed, because the error proves nothing.
local heard = commands ~= 'PUBLISH' and redis.pcall('spublish', KEYS[4], '0') ~= 0
heard = commands ~= 'SPUBLISH' and redis.pcall('publish', KEYS[4], '0') ~= 0 or heard

-- "called" is the time when the head's grace period began, or 0 if it has not begun. The period
-- begins when no client receives the message and the lock has been free for longer than "wait".
local called = 0
if not heard and now - note.since > wait then
    called = note.called > 0 and math.min(note.called, now) or now
end
if called ~= note.called then
    note.called = called
    writeNote(note, now)
end
return called == 0 and -1 or math.max(called + moment - now, 0)
