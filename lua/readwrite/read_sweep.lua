-- Removes those of some readers that have no marker any more, and frees the lock when nobody is
-- left.
--
-- KEYS[1]   lock     hash of the lock
-- KEYS[2]   channel  where waiters listen
-- KEYS[3]   marker   of a read hold; any key of the lock where there are fewer than eight
-- KEYS[4]   marker   of another one, and so on
-- KEYS[5]   marker   of another one
-- KEYS[6]   marker   of another one
-- KEYS[7]   marker   of another one
-- KEYS[8]   marker   of another one
-- KEYS[9]   marker   of another one
-- KEYS[10]  marker   of another one
-- ARGV[1]   publish  PUBLISH, SPUBLISH, or both with a space between
-- ARGV[2..] reader   for each marker its reader, and the count that this one must have to be removed
-- reply     list     the TTL of each marker in ms: -1 when it has none, -2 when it is gone
--
-- It leaves the TTL of the lock alone: readers that it does not see can need that.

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
        if fields == 2 then -- in one step: a mode alone would be no lock
            redis.call('del', KEYS[1])
            publish(ARGV[1], '0')
            break
        end
        fields = fields - redis.call('hdel', KEYS[1], ARGV[i])
    end
end
return reply
