-- Extends the lease of a lock that a ticket holds. A ticket is a text that stands for a hold while
-- the hold passes from one process to another.
--
-- KEYS[1]  lock   the lock's hash
-- KEYS[2]  notes  the hash that stores each holder's note (the text of WithNote)
-- ARGV[1]  owner  the ticket's field in the lock's hash
-- ARGV[2]  lease  the lock's new TTL in milliseconds; a longer TTL is kept
-- reply    1      the lock's TTL is now at least the lease
-- reply    0      the ticket does not hold the lock; nothing was changed
--
-- If a process takes the lock from the ticket and has to give it back, ticket_return must restore
-- the extended lease. The ticket's text contains only the original expiry time. So this script
-- stores the new expiry time in the notes hash, in the field "<owner>:ends".
--
-- The script never shortens the TTL, so a repeated or delayed request is harmless.
--
-- Java: Redisson sees only a longer TTL, and does not read the notes hash.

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
