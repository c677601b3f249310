-- Gives a lock back to its ticket after an owner's attempt to take over the lock has failed. A
-- ticket is a text that stands for a hold while the hold passes from one process to another.
--
-- KEYS[1]  lock   the lock's hash
-- KEYS[2]  notes  the hash that stores each holder's note (the text of WithNote)
-- ARGV[1]  from   the field of the owner that tried to take over the lock from the ticket
-- ARGV[2]  to     the ticket's field in the lock's hash
-- ARGV[3]  lease  the lock's new TTL in milliseconds, unless ticket_extend has stored a later expiry time
-- reply    1      the ticket holds the lock again
-- reply    0      the owner `from` does not hold the lock; nothing was changed
--
-- This script needs no tombstone. The client never uses the owner `from` again, so a delayed
-- request can't take away a later hold.
--
-- Java: Redisson sees a lock that stays busy, with a new owner and a new TTL.

--- @include fragments/pass_hold.lua
--- @include fragments/now.lua
local from, to = ARGV[1], ARGV[2]

if redis.call('hexists', KEYS[1], from) == 0 then
    return 0
end
local ends = tonumber(redis.call('hget', KEYS[2], to .. ':ends')) or 0
local lease = string.format('%.0f', math.max(tonumber(ARGV[3]), ends - now))
passHold(from, to, lease)
redis.call('hdel', KEYS[2], from)
redis.call('pexpire', KEYS[2], lease)
return 1
