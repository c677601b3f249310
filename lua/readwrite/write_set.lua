-- Sets the count and the lease of an owner's write holds: for an entry, or an extension.
--
-- KEYS[1]  lock    hash of the lock
-- KEYS[2]  marker  lives as long as the same owner's read holds
-- KEYS[3]  latch   set when this request was settled: then it must not take effect any more
-- ARGV[1]  lease   milliseconds until the write holds expire by themselves
-- ARGV[2]  writer  field of the owner as a writer
-- ARGV[3]  count   hold count of the writer from now on
-- reply    1       done
-- reply    0       the owner does not hold the write side any more; nothing was changed

--- @include fragments/set_hold.lua
local lease, writer, count = tonumber(ARGV[1]), ARGV[2], ARGV[3]

if redis.call('hexists', KEYS[1], writer) == 0 or redis.call('exists', KEYS[3]) == 1 then
    return 0
end
setHold(writer, count, string.format('%.0f', math.max(lease, redis.call('pttl', KEYS[2]))))
return 1
