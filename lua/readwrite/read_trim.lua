-- Sets a read lock's TTL to the longest lease of its remaining readers. If all their leases have
-- expired, the script releases the lock.
--
-- KEYS[1]   lock     the lock's hash
-- KEYS[2]   channel  the channel that waiters subscribe to
-- KEYS[3]   marker   a key that expires with the lease of one read hold; with fewer than eight markers, the client pads with a key that does not exist
-- KEYS[4]   marker   the marker key of another read hold, like the first marker
-- KEYS[5]   marker   the marker key of another read hold, like the first marker
-- KEYS[6]   marker   the marker key of another read hold, like the first marker
-- KEYS[7]   marker   the marker key of another read hold, like the first marker
-- KEYS[8]   marker   the marker key of another read hold, like the first marker
-- KEYS[9]   marker   the marker key of another read hold, like the first marker
-- KEYS[10]  marker   the marker key of another read hold, like the first marker
-- ARGV[1]   publish  how to publish on the channel: PUBLISH, SPUBLISH, or both separated by a space
-- ARGV[2..] hash     the fields and values that read_release returned; the markers belong to these readers
-- reply     0        the lock was not released: readers remain, or the hash has changed since read_release
-- reply     1        the lock was released
-- reply     string   the lock was released, but publishing failed with this error text
--
-- The client runs this script after read_release. A crashed reader never removes its field, so
-- without this script that field would keep the lock busy until the lock's TTL expires.
--
-- The script always takes eight markers, because some proxies reject a loop over KEYS[i]. They
-- accept only constant indexes such as KEYS[3].
--
-- Java: Redisson does the same as part of its own read unlock, with the same markers. If the lock
-- is released, the release message "0" wakes one waiter in each process.

local verbs = ARGV[1]

--- @include fragments/publish.lua
--- @include fragments/of_lock.lua
local fields = redis.call('hlen', KEYS[1])
if fields == 0 or 2 * fields > #ARGV - 1 then
    return 0
end
-- Stop if a field is new or has changed since read_release, because the lock may then have a read
-- hold whose marker is not in KEYS. A missing field is no reason to stop: its reader has left, may
-- have skipped its own read_trim, and then relies on this request to shorten the TTL.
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
        return 0 -- this marker has no TTL, so its reader still holds the lock
    end
    longest = math.max(longest, left)
end
if longest > 0 then
    redis.call('pexpire', KEYS[1], string.format('%.0f', longest))
    return 0
end
redis.call('del', KEYS[1])
return publish(verbs, '0') or 1
