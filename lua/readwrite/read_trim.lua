-- Ends a read lock together with the longest of the read holds that are left, and frees it when
-- there is none: a reader that has crashed leaves its field, and nobody else would remove that.
--
-- KEYS[1]   lock     hash of the lock
-- KEYS[2]   channel  where waiters listen
-- KEYS[3]   marker   of a read hold; a key that does not exist where there are fewer than eight
-- KEYS[4]   marker   of another one, and so on
-- KEYS[5]   marker   of another one
-- KEYS[6]   marker   of another one
-- KEYS[7]   marker   of another one
-- KEYS[8]   marker   of another one
-- KEYS[9]   marker   of another one
-- KEYS[10]  marker   of another one
-- ARGV[1]   publish  PUBLISH, SPUBLISH, or both with a space between
-- ARGV[2..] hash     fields and values that the lock had when its markers were named
-- reply     0        readers remain, or somebody has entered since
-- reply     1        freed
-- reply     string   freed, but the server refused the message: its words

local verbs = ARGV[1]

--- @include fragments/publish.lua
--- @include fragments/of_lock.lua
local fields = redis.call('hlen', KEYS[1])
if fields == 0 or 2 * fields > #ARGV - 1 then
    return 0
end
-- Readers that have left since do not matter. They rely on this request: see read_release.
local named, hash = {}, redis.call('hgetall', KEYS[1])
for i = 2, #ARGV, 2 do
    named[ARGV[i]] = ARGV[i + 1]
end
for i = 1, #hash, 2 do
    if named[hash[i]] ~= hash[i + 1] then
        return 0
    end
end
if not ofLock(hash) or redis.call('hexists', KEYS[1], 'mode') == 0 then
    return 0
end
local longest = 0
for _, left in ipairs({
    redis.call('pttl', KEYS[3]), redis.call('pttl', KEYS[4]), redis.call('pttl', KEYS[5]), redis.call('pttl', KEYS[6]),
    redis.call('pttl', KEYS[7]), redis.call('pttl', KEYS[8]), redis.call('pttl', KEYS[9]), redis.call('pttl', KEYS[10]),
}) do
    if left == -1 then
        return 0 -- somebody has taken the TTL from a marker, and its reader still holds the lock
    end
    longest = math.max(longest, left)
end
if longest > 0 then
    redis.call('pexpire', KEYS[1], string.format('%.0f', longest))
    return 0
end
redis.call('del', KEYS[1])
return publish(verbs, '0') or 1
