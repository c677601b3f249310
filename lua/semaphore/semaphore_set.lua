-- Sets the total permits of a plain or expirable semaphore, and wakes the waiters.
--
-- KEYS[1]  counter  number of free permits
-- KEYS[2]  channel  channel that the waiters subscribe to
-- KEYS[3]  receipt  idempotency key: stores the last request's sequence number and result
-- KEYS[4]  permits  sorted set of an expirable semaphore's held permits; for other kinds, the caller passes KEYS[1] again
-- ARGV[1]  number   sequence number of this request
-- ARGV[2]  total    total number of permits, including the held permits in the sorted set
-- ARGV[3]  always   1: also change an existing counter; 0: only create a missing counter
-- ARGV[4]  ttl      milliseconds until a new counter expires; 0: never
-- ARGV[5]  publish  commands that send the message: PUBLISH, SPUBLISH, or both separated by a space
-- ARGV[6]  idle     idle timeout: the counter and the sorted set expire after this many ms without a held permit or a change; 0: no timeout
-- reply    1        the array {1, free permits, -1, receivers}: the total was set; receivers counts the notified clients, or is -1 if publishing failed
-- reply    0        the array {0}: the counter exists and "always" is 0, or KEYS[3] shows that this request is late or repeated
-- reply    error    WRONGTYPE: a key holds other data; nothing was changed
--
-- Redis may have evicted the counter while permits are still held. So a new counter starts at the
-- total minus the held permits. Otherwise releasing those permits would raise the counter above the
-- total.
--
-- Java: Redisson sees an ordinary counter. Its waiters are woken if permits became free.

--- @include fragments/exact.lua
--- @include fragments/counter.lua
--- @include fragments/receipt.lua
--- @include fragments/publish.lua
--- @include fragments/wake_takers.lua
--- @include fragments/permits_keep.lua
--- @include fragments/permits_idle.lua
local before, wrong = readCounter()
local out = KEYS[4] ~= KEYS[1] and redis.call('zcard', KEYS[4]) or 0
if wrong or before and ARGV[3] == '0' or receiptNumber >= number then
    return wrong or {0}
end
local free = tonumber(ARGV[2]) - out
if before then
    -- Test INCRBY by adding 0. If the ACL denies the command, or the server rejects it for lack of
    -- memory, the script fails here, and not between the writes below.
    redis.call('incrby', KEYS[1], '0')
    writeReceipt('')
    redis.call('incrby', KEYS[1], exact(free - before))
elseif ARGV[4] == '0' then
    redis.call('set', KEYS[1], exact(free))
    if out > 0 then
        -- The new counter has no TTL, so remove the sorted set's TTL too. If only the set expired,
        -- its held permits would never return to the counter.
        redis.pcall('persist', KEYS[4])
    end
else
    redis.call('set', KEYS[1], exact(free), 'px', ARGV[4])
end
writeReceipt(exact(free))
keepIdle(ARGV[6])
local freed = math.min(free, free - (before or 0))
return {1, free, -1, freed > 0 and wakeTakers(ARGV[5], freed) or 0}
