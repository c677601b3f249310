-- Lowers the hold count of a fair lock to a given number; 0 frees it and wakes the next waiter.
--
-- KEYS[1]  lock      hash of the lock
-- KEYS[2]  queue     list of the owners that wait, the next one first
-- KEYS[3]  timeouts  sorted set of the same owners, by the time when each is dead
-- KEYS[4]  latch     set when this request was settled: then it must not take effect any more
-- KEYS[5]  note      since when the free lock has waited for its head
-- ARGV[1]  owner     field of the owner
-- ARGV[2]  count     hold count that is left after this release
-- ARGV[3]  lease     milliseconds that a lock which stays held gets as its TTL
-- ARGV[4]  strict    1: a read/write lock counts as not held; 0: no check
-- ARGV[5]  publish   PUBLISH, SPUBLISH, or both with a space between
-- ARGV[6]  channel   what the waiters' own channels begin with; a colon and the owner follow
-- reply    nil       not held by the owner; if nobody has the lock, the next waiter was woken
-- reply    0         still held, count times
-- reply    1         freed
-- reply    string    freed, but the server refused the message: its words
--
-- If the next waiter does not listen, it may be dead. Then three behind it get a message that makes
-- waiters of Redlatch look, and that Redisson ignores. Managed clusters refuse a script that forms
-- the name of a channel. They get fair_release.

if ARGV[2] == '0' and redis.call('exists', KEYS[2], KEYS[4]) == 0 then -- nobody waits
    local fields = redis.call('hkeys', KEYS[1])
    if #fields == 1 and fields[1] == ARGV[1] then
        redis.call('del', KEYS[1])
        return 1
    end
end

--- @include fair/fragments/live_head.lua
--- @include fragments/set_hold.lua
--- @include fair/fragments/lower.lua
--- @include fair/fragments/now_or_zero.lua
local now = nowOrZero()
local done, waiter = fairLower(now, ARGV[1], ARGV[2], ARGV[3], ARGV[4] == '1')
local refusal, listeners = nil, 0
local function publish(next, message)
    for command in ARGV[5]:gmatch('%u+') do
        local reply = redis.pcall(command, ARGV[6] .. ':' .. next, message)
        refusal = refusal or type(reply) == 'table' and reply.err
        listeners = listeners + (tonumber(reply) or 1)
    end
end
if waiter ~= '' then
    publish(waiter, '0')
end
if done == 1 and waiter ~= '' and listeners == 0 then -- its time runs from now, also if nobody asks
    --- @include fair/fragments/note.lua
    local death = tonumber(redis.call('zscore', KEYS[3], waiter))
    if death and now > 0 and not select(2, readNote()) then
        writeNote({since = now, looked = now, called = 0, death = death, head = waiter}, now)
    end
end
for _, next in ipairs(waiter ~= '' and listeners == 0 and redis.call('lrange', KEYS[2], '1', '100') or {}) do
    publish(next, '2')
    if listeners >= 3 then
        break
    end
end
if done < 0 then
    return nil
end
return done == 1 and refusal or done
