-- Lowers an owner's hold count of a plain lock, and releases the lock at 0.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  channel  the channel that waiters subscribe to
-- KEYS[3]  latch    tombstone: if it exists, this request must do nothing
-- ARGV[1]  owner    the owner's field in the hash
-- ARGV[2]  count    the owner's hold count after this release
-- ARGV[3]  lease    the lock's new TTL in milliseconds, if count is not 0
-- ARGV[4]  publish  how to publish on the channel: PUBLISH, SPUBLISH, or both separated by a space; empty: publish nothing
-- ARGV[5]  strict   1: treat the lock as not held if its hash is a read/write lock with the same name; 0: skip this check
-- reply    nil      the owner does not hold the lock, or the tombstone exists; the script still wakes the waiters if the lock is free
-- reply    0        the hold count was set, and the owner still holds the lock
-- reply    n        the lock was released; n is 1 plus the number of subscribers on this server that got the release message
-- reply    string   the lock was released, but publishing failed with this error text
-- reply    list     the array {one of the replies above}: the hash also contains an application's data, which expires with the lock's TTL
--
-- All arguments after `owner` are optional, and default to count 0, PUBLISH and strict 1. The
-- client usually omits them to save server time: three arguments cost as much as one command.
--
-- The script sets the hold count instead of decrementing it, so a request that runs twice releases
-- only one hold.
--
-- The strict check protects a read/write lock with the same name. A reader's field looks like a
-- plain owner's field, and deleting that hash would take the lock from all readers.
--
-- The script also wakes the waiters if the lock has already expired. The owner may have shortened
-- its lease, while the waiters still sleep for the longer TTL that they read earlier.
--
-- Java: Redisson sees the same effect as from its own unlock. At count 0 the hash is deleted, and
-- the release message "0" wakes one waiter in each process.

local ownField, fields = ARGV[1], redis.call('hkeys', KEYS[1])
local alone = #fields == 1 and fields[1] == ownField
-- Fast path: the hash has only this owner's field, only ARGV[1] was sent, and there is no
-- tombstone.
if alone and not ARGV[2] and redis.call('exists', KEYS[3]) == 0 then
    redis.call('del', KEYS[1])
    local heard = redis.pcall('publish', KEYS[2], '0')
    -- heard is the number of subscribers, or an error table if PUBLISH failed.
    return heard ~= 0 and type(heard) == 'table' and heard.err or 1 + heard
end

--- @include fragments/publish.lua
--- @include fragments/other_data.lua
local left, commands, strict = ARGV[2] or '0', ARGV[4] or 'PUBLISH', ARGV[5] ~= '0'
local mode = not alone and redis.call('hget', KEYS[1], 'mode')
local holds = alone or redis.call('hexists', KEYS[1], ownField) == 1
if not holds or strict and mode or redis.call('exists', KEYS[3]) == 1 then
    if #fields == 0 then
        publish(commands, '0')
    end
    -- An application's field named "mode" also fails the strict check.
    return holds and mode and markOtherData(nil) or nil
end
if left ~= '0' then
    --- @include fragments/set_hold.lua
    setHold(ownField, left, ARGV[3])
    return 0
end
if alone or mode == 'read' or mode == 'write' then
    redis.call('del', KEYS[1])
else -- another program has added fields to the hash, so keep those fields
    redis.call('hdel', KEYS[1], ownField)
end
local refusal, receivers = publish(commands, '0')
local reply = refusal or 1 + receivers
return alone and reply or markOtherData(reply)
