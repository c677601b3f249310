-- Frees a fair lock whoever holds it.
--
-- KEYS[1]  lock      hash of the lock
-- KEYS[2]  queue     list of the owners that wait, the next one first
-- KEYS[3]  timeouts  sorted set of the same owners, by the time when each is dead
-- ARGV[1]  latest    time in ms after which the request frees nobody, by the server's clock
-- ARGV[2]  strict    1 to refuse a lock of another kind, 0 to free it as Redisson does
-- reply    0 next    nobody held it; next is empty
-- reply    1 next    freed; next is the waiter to wake, empty when nobody waits
-- reply    time next arrived after that: the server's time; nothing was changed, and next is empty
-- reply    error     WRONGTYPE and what the hash is instead; nothing was changed
--
-- The caller wakes the waiter, as after fair_release.

--- @include fragments/of_lock.lua
--- @include fragments/kind.lua
--- @include fragments/refuse.lua
--- @include fair/fragments/live_head.lua
--- @include fragments/now.lua
local latest, strict = tonumber(ARGV[1]), ARGV[2] == '1'

-- A key of another type fails here, before anything is deleted.
local fields = redis.call('hlen', KEYS[1])
if strict and fields > 1 then
    return refuse(kind(fields))
end
if not isLock(fields) then
    return refuse(noLock)
end
if fields > 0 and now > latest then
    return {now, ''}
end
local head = liveHead(now) or ''
if fields == 0 then
    return {0, ''}
end
redis.call('del', KEYS[1])
return {1, head}
