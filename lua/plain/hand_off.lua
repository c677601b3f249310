-- Passes a plain lock directly to the next owner in the same client.
--
-- KEYS[1]  lock   the lock's hash
-- KEYS[2]  latch  tombstone: if it exists, this request must do nothing
-- ARGV[1]  from   the current owner's field
-- ARGV[2]  to     the next owner's field
-- ARGV[3]  lease  the lock's new TTL in milliseconds
-- ARGV[4]  strict 1: treat the lock as not held if its hash is a read/write lock with the same name; 0: skip this check
-- reply    1      handed off: the next owner's hold count is 1
-- reply    0      the owner `from` no longer holds the lock, or the tombstone exists; nothing was changed
--
-- The lock is never free during a hand-off, so the script publishes no message.
--
-- Java: Redisson sees a lock that stays busy, with a new owner and a new TTL.

--- @include fragments/pass_hold.lua
local from, to, lease, strict = ARGV[1], ARGV[2], ARGV[3], ARGV[4] == '1'

local found = redis.call('hmget', KEYS[1], from, 'mode')
if not found[1] or strict and found[2] or redis.call('exists', KEYS[2]) == 1 then
    return 0
end
passHold(from, to, lease)
return 1
