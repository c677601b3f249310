-- Frees a plain lock whoever holds it, and wakes one waiter of each process.
--
-- KEYS[1]  lock     hash of the lock
-- KEYS[2]  channel  where waiters listen
-- ARGV[1]  latest   time in ms after which the request frees nobody, by the server's clock
-- ARGV[2]  publish  PUBLISH, SPUBLISH, or both with a space between; empty to tell nobody
-- ARGV[3]  strict   1 to refuse a lock of another kind, 0 to free it as Redisson does
-- reply    0        nobody held it
-- reply    1        freed
-- reply    time     arrived after that: the server's time; nothing was changed
-- reply    string   freed, but the server refused the message: its words
-- reply    error    WRONGTYPE and what the hash is instead; nothing was changed

--- @include fragments/of_lock.lua
--- @include fragments/kind.lua
--- @include fragments/refuse.lua
--- @include fragments/publish.lua
--- @include fragments/now.lua
local latest, commands, strict = tonumber(ARGV[1]), ARGV[2], ARGV[3] == '1'

-- A key of another type fails here, before anything is deleted.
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
