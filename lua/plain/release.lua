-- Lowers the hold count of a plain lock to a given number; 0 frees it and wakes one waiter of each
-- process.
--
-- KEYS[1]  lock     hash of the lock
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  latch    set when this request was settled: then it must not take effect any more
-- ARGV[1]  owner    field of the owner
-- ARGV[2]  count    hold count that is left after this release
-- ARGV[3]  lease    milliseconds that a lock which stays held gets as its TTL
-- ARGV[4]  publish  PUBLISH, SPUBLISH, or both with a space between; empty to tell nobody
-- ARGV[5]  strict   1: a read/write lock counts as not held; 0: no check
-- reply    nil      the owner does not hold the lock, or the latch is set; if nobody has the lock, the waiters were woken
-- reply    0        still held, count times
-- reply    n        freed; n - 1 clients of this server got the message
-- reply    string   freed, but the server refused the message: its words
--
-- The usual release sends the owner alone, which stands for the count 0, PUBLISH and strict: each
-- argument costs the server a third of what a command does.
--
-- The count is set and not decremented: the client knows what must be left, so a request that runs
-- twice counts once. An owner can stand in a read/write lock of the same name as a reader: to free
-- that would take it from all readers.
--
-- An extension can make the lease shorter. Waiters still sleep for the TTL that they have read. So
-- they are woken, too, when the lock has ended by then.

local field, fields = ARGV[1], redis.call('hkeys', KEYS[1])
local alone = #fields == 1 and fields[1] == field
if alone and not ARGV[2] and redis.call('exists', KEYS[3]) == 0 then
    redis.call('del', KEYS[1])
    local heard = redis.pcall('publish', KEYS[2], '0')
    return heard ~= 0 and type(heard) == 'table' and heard.err or 1 + heard
end

--- @include fragments/publish.lua
local left, commands, strict = ARGV[2] or '0', ARGV[4] or 'PUBLISH', ARGV[5] ~= '0'
local mode = not alone and redis.call('hget', KEYS[1], 'mode')
local holds = alone or redis.call('hexists', KEYS[1], field) == 1
if not holds or strict and mode or redis.call('exists', KEYS[3]) == 1 then
    if #fields == 0 then
        publish(commands, '0')
    end
    return nil
end
if left ~= '0' then
    --- @include fragments/set_hold.lua
    setHold(field, left, ARGV[3])
    return 0
end
if alone or mode == 'read' or mode == 'write' then
    redis.call('del', KEYS[1])
else -- somebody has written into the hash meanwhile
    redis.call('hdel', KEYS[1], field)
end
local refusal, receivers = publish(commands, '0')
return refusal or 1 + receivers
