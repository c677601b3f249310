-- Sets the hold count and the lease of a plain lock that the owner holds. The client uses this
-- script when the owner locks again, or extends its lease.
--
-- KEYS[1]  lock    the lock's hash
-- KEYS[2]  latch   tombstone: if it exists, this request must do nothing
-- ARGV[1]  lease   the lock's new TTL in milliseconds
-- ARGV[2]  owner   the owner's field in the hash
-- ARGV[3]  count   the owner's new hold count
-- ARGV[4]  strict  1: treat the lock as not held if its hash is a read/write lock with the same name; 0: skip this check
-- reply    1       the hold count and the lease were set
-- reply    0       the owner no longer holds the lock, or the tombstone exists; nothing was changed
--
-- Java: Redisson sees the new hold count and TTL, as after a re-entry of its own RLock.

--- @include fragments/set_hold.lua
local lease, owner, count, strict = ARGV[1], ARGV[2], ARGV[3], ARGV[4] == '1'

local found = redis.call('hmget', KEYS[1], owner, 'mode')
if not found[1] or strict and found[2] or redis.call('exists', KEYS[2]) == 1 then
    return 0
end
setHold(owner, count, lease)
return 1
