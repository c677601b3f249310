-- Gives a lock back to its ticket after a failed attempt to resume the ticket.
--
-- KEYS[1]  lock   the lock's hash
-- KEYS[2]  notes  hash of the holders' notes
-- ARGV[1]  from   the field of the owner that tried to resume the ticket
-- ARGV[2]  to     the ticket's field in the lock's hash
-- ARGV[3]  lease  the ticket's remaining lease in milliseconds; a later expiry from ticket_extend takes precedence
-- reply    1      the ticket holds the lock again
-- reply    0      the owner `from` does not hold the lock; nothing was changed
--
-- The client never uses the field `from` again, so a delayed request is harmless.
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
