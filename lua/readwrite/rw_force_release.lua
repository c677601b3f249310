-- Releases a read/write lock in the given mode, regardless of its owners. The script wakes the
-- waiters. Releasing a write lock also releases the writer's own read holds.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  channel  the channel that waiters subscribe to
-- ARGV[1]  latest   the request's deadline, in Unix milliseconds on the server's clock
-- ARGV[2]  publish  how to publish on the channel: PUBLISH, SPUBLISH, or both separated by a space
-- ARGV[3]  mode     read or write: the lock is released only if it is in this mode
-- ARGV[4]  message  the message to publish: "0" (wake one waiter in each process) for the mode read, "1" (wake all waiters) for the mode write
-- ARGV[5]  strict   1: another kind of lock at this key is an error; 0: such a lock gives the reply 0, as in Redisson
-- reply    0        the lock is free, or not in the given mode; nothing was changed
-- reply    1        the lock was released
-- reply    time     the server's time in Unix ms: the request arrived after its deadline, so nothing was changed
-- reply    string   the lock was released, but publishing failed with this error text
-- reply    error    WRONGTYPE: the key contains other data or another kind of lock; nothing was changed
--
-- The deadline keeps a delayed request from releasing the lock of a later owner.
--
-- Java: Redisson sees the hash deleted, as by its own forceUnlock. The message "0" wakes one waiter
-- in each process, and the message "1" wakes all waiters.

local latest, verbs, side, word, strict = tonumber(ARGV[1]), ARGV[2], ARGV[3], ARGV[4], ARGV[5] == '1'

--- @include fragments/publish_to_all.lua
--- @include fragments/refuse.lua
--- @include fragments/now.lua
local fields, mode = redis.call('hlen', KEYS[1]), redis.call('hget', KEYS[1], 'mode')
if strict and not mode and fields > 0 then
    return refuse(kind(fields))
end
if not isLock(fields) then
    return refuse(noLock)
end
if mode ~= side then
    return 0
end
if now > latest then
    return now
end
redis.call('del', KEYS[1])
if word == '1' then
    return publishToAll(verbs) or 1
end
return publish(verbs, word) or 1
