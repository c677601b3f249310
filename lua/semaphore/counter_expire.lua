-- Sets or removes the TTL of all keys of a semaphore.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  permits  sorted set of the permits that are out; the counter again where there is none
-- KEYS[3]  receipt  makes the request count once
-- ARGV[1]  number   of this request
-- ARGV[2]  ttl      milliseconds; 0 removes the TTL
-- reply    1        done
-- reply    0        there is no counter, or no TTL to remove
-- reply    error    WRONGTYPE; nothing was changed
--
-- The keys outlive the last lease that has an end: its holder trusts it.

--- @include fragments/exact.lua
--- @include fragments/counter.lua
--- @include fragments/receipt.lua
local value, wrong = readCounter()
local ttl = tonumber(ARGV[2])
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
