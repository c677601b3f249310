-- Keeps a lock for a while after its release: it gives the lock to an owner that nobody uses.
--
-- KEYS[1]  lock     hash of the lock
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  latch    set when this request was settled: then it must not take effect any more
-- ARGV[1]  from     field of the owner that releases; it must hold the lock
-- ARGV[2]  to       field that no client uses for a hold
-- ARGV[3]  lease    milliseconds until the lock expires by itself
-- ARGV[4]  publish  PUBLISH, SPUBLISH, or both with a space between; empty to tell nobody
-- ARGV[5]  strict   1: a read/write lock counts as not held; 0: no check
-- reply    nil      from does not hold the lock any more; nothing was changed
-- reply    0        kept
--
-- Under its own field, the owner could enter the lock again. The lock may now end earlier than
-- waiters were told, and nobody publishes the end of a TTL. So all of them are told to ask again.

--- @include fragments/publish.lua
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
