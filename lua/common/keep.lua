-- Keeps a lock busy after an early Unlock, until its minimum hold time is over. The script moves
-- the lock to a placeholder owner.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  channel  the channel that waiters subscribe to
-- KEYS[3]  latch    tombstone: if it exists, this request must do nothing
-- ARGV[1]  from     the current owner's field
-- ARGV[2]  to       the placeholder's field, which no real owner uses
-- ARGV[3]  lease    the lock's new TTL in milliseconds
-- ARGV[4]  publish  how to publish on the channel: PUBLISH, SPUBLISH, or both separated by a space; empty: publish nothing
-- ARGV[5]  strict   1: treat the lock as not held if its hash is a read/write lock with the same name; 0: skip this check
-- reply    nil      the owner `from` no longer holds the lock, or the tombstone exists; nothing was changed
-- reply    0        the placeholder holds the lock
--
-- The placeholder is needed because the old owner could acquire the lock again if its own field
-- stayed in the hash.
--
-- The new TTL can be shorter than the TTL that the waiters have read, and no message is published
-- when a lock expires. So the script wakes all waiters, which then read the new TTL.
--
-- Java: Redisson sees a lock that stays busy under a new owner. The script publishes "1" and then
-- "0", which together wake all of Redisson's waiters.

--- @include fragments/publish_to_all.lua
--- @include fragments/pass_hold.lua
local from, to, lease, commands, strict = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5] == '1'

local found = redis.call('hmget', KEYS[1], from, 'mode')
if not found[1] or strict and found[2] or redis.call('exists', KEYS[3]) == 1 then
    return nil
end
passHold(from, to, lease)
publishToAll(commands)
return 0
