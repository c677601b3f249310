-- Frees a read/write lock that is in the given mode, whoever holds it, and wakes the waiters. The
-- read holds of a writer end with its write hold.
--
-- KEYS[1]  lock     hash of the lock
-- KEYS[2]  channel  where waiters listen
-- ARGV[1]  latest   time in ms after which the request frees nobody, by the server's clock
-- ARGV[2]  publish  PUBLISH, SPUBLISH, or both with a space between
-- ARGV[3]  mode     read or write: frees the lock in this mode only
-- ARGV[4]  message  what waiters are told: 0 for the read side, 1 for the write side
-- ARGV[5]  strict   1 to refuse a lock without a mode, 0 to find nothing to free in it as Redisson does
-- reply    0        the lock is not in that mode
-- reply    1        freed
-- reply    time     arrived after that: the server's time; nothing was changed
-- reply    string   freed, but the server refused the message: its words
-- reply    error    WRONGTYPE and what the hash is instead; nothing was changed

local latest, verbs, side, word, strict = tonumber(ARGV[1]), ARGV[2], ARGV[3], ARGV[4], ARGV[5] == '1'

--- @include fragments/publish.lua
--- @include fragments/publish_to_all.lua
--- @include fragments/of_lock.lua
--- @include fragments/kind.lua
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
