-- Lengthens the lease of a lock that a ticket holds.
--
-- KEYS[1]  lock   hash of the lock
-- KEYS[2]  notes  hash of the notes of its holders
-- ARGV[1]  owner  field of the ticket
-- ARGV[2]  lease  milliseconds that the lock has left at least
-- reply    1      done
-- reply    0      the ticket does not hold the lock; nothing was changed
--
-- The text of the ticket has its first end. So the new one is written down for ticket_return. A
-- lease that lasts longer is left alone: then the request can be repeated, and can come late.

--- @include fragments/begin_write.lua
--- @include fragments/now.lua
local owner, lease = ARGV[1], ARGV[2]

if redis.call('hexists', KEYS[1], owner) == 0 then
    return 0
end
local left = math.max(redis.call('pttl', KEYS[1]), tonumber(lease))
beginWrite()
redis.call('pexpire', KEYS[1], string.format('%.0f', left))
redis.call('hset', KEYS[2], owner .. ':ends', string.format('%.0f', now + left))
redis.call('pexpire', KEYS[2], string.format('%.0f', left))
return 1
