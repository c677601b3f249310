-- Wakes the head of the queue of a free fair lock again, and says whether it is dead.
--
-- KEYS[1]  lock      hash of the lock
-- KEYS[2]  queue     list of the owners that wait, the next one first
-- KEYS[3]  timeouts  sorted set of the same owners, by the time when each is dead
-- KEYS[4]  channel   where the head listens
-- KEYS[5]  note      since when the free lock has waited for its head
-- ARGV[1]  owner     field of the head
-- ARGV[2]  publish   PUBLISH, SPUBLISH, or both with a space between
-- ARGV[3]  wait      milliseconds for which a free lock waits for a head that does not listen
-- reply    -1        it listens, or it still has time, or the lock does not wait for it any more
-- reply    n         it has got its last call: look again in so many milliseconds
-- reply    0         it is dead
--
-- The server does not count a waiter that listens at a replica. But that one gets the message, and
-- takes the lock. So no head is dead before it has had a moment to follow a last call.

--- @include fair/fragments/note.lua
--- @include fragments/now.lua
local owner, commands, wait = ARGV[1], ARGV[2], tonumber(ARGV[3])
local moment = 250

if redis.call('hlen', KEYS[1]) > 0 or redis.call('lindex', KEYS[2], '0') ~= owner then
    return -1
end
local note = readNote()
if not note or note.head ~= owner or note.death ~= tonumber(redis.call('zscore', KEYS[3], owner)) then
    return -1
end
-- A message that the server refuses shows nothing.
local heard = commands ~= 'PUBLISH' and redis.pcall('spublish', KEYS[4], '0') ~= 0
heard = commands ~= 'SPUBLISH' and redis.pcall('publish', KEYS[4], '0') ~= 0 or heard

local called = 0
if not heard and now - note.since > wait then
    called = note.called > 0 and math.min(note.called, now) or now
end
if called ~= note.called then
    note.called = called
    writeNote(note, now)
end
return called == 0 and -1 or math.max(called + moment - now, 0)
