-- Sets the count and the lease of an owner's write holds. The client uses this script when a writer
-- locks again, or extends its lease.
--
-- KEYS[1]  lock    the lock's hash
-- KEYS[2]  marker  a key that expires when the owner's read lease expires; absent if the owner has no read hold
-- KEYS[3]  latch   tombstone: if it exists, this request must do nothing
-- ARGV[1]  lease   the lock's new TTL in milliseconds; raised to the owner's remaining read lease if that is longer
-- ARGV[2]  writer  the hash field that counts the owner's write holds: "<owner>:write"
-- ARGV[3]  count   the writer's new hold count
-- reply    1       the hold count and the lease were set
-- reply    0       the owner no longer holds the write lock, or the tombstone exists; nothing was changed
--
-- Java: Redisson sees the new hold count and TTL. Its own re-entry adds the lease to the current
-- TTL, whereas this script replaces the TTL.

--- @include fragments/set_hold.lua
local lease, writer, count = tonumber(ARGV[1]), ARGV[2], ARGV[3]

if redis.call('hexists', KEYS[1], writer) == 0 or redis.call('exists', KEYS[3]) == 1 then
    return 0
end
setHold(writer, count, string.format('%.0f', math.max(lease, redis.call('pttl', KEYS[2]))))
return 1
