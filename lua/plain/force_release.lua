-- Releases a plain lock regardless of its owner, and wakes the waiters.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  channel  the channel that waiters subscribe to
-- ARGV[1]  latest   the request's deadline, in Unix milliseconds on the server's clock
-- ARGV[2]  publish  how to publish on the channel: PUBLISH, SPUBLISH, or both separated by a space; empty: publish nothing
-- ARGV[3]  strict   1: another kind of lock at this key is an error; 0: such a lock is released too, as in Redisson
-- reply    0        the lock was already free
-- reply    1        the lock was released
-- reply    time     the server's time in Unix ms: the request arrived after its deadline, so nothing was changed
-- reply    string   the lock was released, but publishing failed with this error text
-- reply    error    WRONGTYPE: the key contains other data or another kind of lock; nothing was changed
--
-- The deadline keeps a delayed request from releasing the lock of a later owner.
--
-- Java: Redisson sees the same effect as from its own forceUnlock. The hash is deleted, and the
-- release message "0" wakes one waiter in each process.

--- @include fragments/refuse.lua
--- @include fragments/publish.lua
--- @include fragments/now.lua
local latest, commands, strict = tonumber(ARGV[1]), ARGV[2], ARGV[3] == '1'

-- If the key is not a hash, HLEN fails the script before anything is deleted.
local fields = redis.call('hlen', KEYS[1])
if strict and fields > 1 then
    return refuse(kind(fields))
end
if not isLock(fields) then
    return refuse(noLock)
end
if fields == 0 then
    return 0
end
if now > latest then
    return now
end
redis.call('del', KEYS[1])
return publish(commands, '0') or 1
