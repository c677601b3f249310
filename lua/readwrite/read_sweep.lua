-- Removes expired readers from a lock with many readers. The client passes the readers' markers,
-- which are keys that expire with the read leases. A reader has expired if none of its markers
-- exists. The script releases the lock if no reader remains.
--
-- KEYS[1]   lock     the lock's hash
-- KEYS[2]   channel  the channel that waiters subscribe to
-- KEYS[3]   marker   a key that expires with the lease of one read hold; with fewer than eight markers, the client pads with the lock's key
-- KEYS[4]   marker   the marker key of another read hold, like the first marker
-- KEYS[5]   marker   the marker key of another read hold, like the first marker
-- KEYS[6]   marker   the marker key of another read hold, like the first marker
-- KEYS[7]   marker   the marker key of another read hold, like the first marker
-- KEYS[8]   marker   the marker key of another read hold, like the first marker
-- KEYS[9]   marker   the marker key of another read hold, like the first marker
-- KEYS[10]  marker   the marker key of another read hold, like the first marker
-- ARGV[1]   publish  how to publish on the channel: PUBLISH, SPUBLISH, or both separated by a space
-- ARGV[2..] reader   two arguments for each marker: the reader's field and its expected hold count; a reader whose count differs is not removed
-- reply     list     an array with the TTL of each marker in ms; -1 if it has no TTL; -2 if it does not exist
--
-- The script checks only some of the readers. So it does not shorten the lock's TTL, which the
-- other readers may need.
--
-- The script always takes eight markers, because some proxies reject a loop over KEYS[i]. They
-- accept only constant indexes such as KEYS[3].
--
-- Java: Redisson's readers have markers too, and are removed by the same rule. If the lock is
-- released, the release message "0" wakes one waiter in each process.

--- @include fragments/publish.lua
local all = {
    redis.call('pttl', KEYS[3]), redis.call('pttl', KEYS[4]), redis.call('pttl', KEYS[5]), redis.call('pttl', KEYS[6]),
    redis.call('pttl', KEYS[7]), redis.call('pttl', KEYS[8]), redis.call('pttl', KEYS[9]), redis.call('pttl', KEYS[10]),
}
local reply, alive = {}, {}
for i = 2, #ARGV, 2 do
    reply[i / 2] = all[i / 2]
    alive[ARGV[i]] = alive[ARGV[i]] or all[i / 2] ~= -2
end
if redis.call('hget', KEYS[1], 'mode') ~= 'read' then
    return reply
end
local fields = redis.call('hlen', KEYS[1])
for i = 2, #ARGV, 2 do
    if not alive[ARGV[i]] and redis.call('hget', KEYS[1], ARGV[i]) == ARGV[i + 1] then
        if fields == 2 then
            -- The last reader leaves. Delete the whole hash with one command, because a hash with
            -- only the field "mode" would not be recognised as a lock.
            redis.call('del', KEYS[1])
            publish(ARGV[1], '0')
            break
        end
        fields = fields - redis.call('hdel', KEYS[1], ARGV[i])
    end
end
return reply
