-- Sets or removes the TTL of all keys of a semaphore.
--
-- KEYS[1]  counter  number of free permits
-- KEYS[2]  permits  sorted set of an expirable semaphore's held permits; for other kinds, the caller passes KEYS[1] again
-- KEYS[3]  receipt  idempotency key: stores the last request's sequence number and result
-- ARGV[1]  number   sequence number of this request
-- ARGV[2]  ttl      new TTL in milliseconds; 0 removes the TTL
-- reply    1        the array {1}: the TTL was set or removed
-- reply    0        the array {0}: the counter does not exist, there is no TTL to remove, or KEYS[3] shows that this request is late or repeated
-- reply    error    WRONGTYPE: a key holds other data; nothing was changed
--
-- The semaphore must not expire while a holder relies on its lease. So if a held permit expires
-- later than the given TTL, the script uses that permit's remaining lease as the TTL. Permits that
-- never expire are ignored.
--
-- Java: Redisson sees the same TTL on the counter and on the sorted set. Nothing is published.

--- @include fragments/exact.lua
--- @include fragments/counter.lua
--- @include fragments/receipt.lua
local value, wrong = readCounter()
local ttl = tonumber(ARGV[2])
-- Count the permits that have an expiry time. Redisson gives the score 922337203685477 to a permit
-- that never expires, so the range stops just below that score.
local leases = KEYS[2] ~= KEYS[1] and redis.call('zcount', KEYS[2], '-inf', '922337203685476') or 0
if not value or receiptNumber >= number then
    return wrong or {0}
end
if ttl > 0 and leases > 0 then
    --- @include fragments/now.lua
    local last = redis.call('zrange', KEYS[2], exact(leases - 1), exact(leases - 1), 'withscores')[2]
    ttl = math.max(ttl, tonumber(last) - now)
end
writeReceipt('')
local changed
if ttl == 0 then
    changed = redis.call('persist', KEYS[1]) + redis.call('persist', KEYS[2])
else
    changed = redis.call('pexpire', KEYS[1], exact(ttl)) + redis.call('pexpire', KEYS[2], exact(ttl))
end
if changed == 0 then
    return {0}
end
writeReceipt(1)
return {1}
