-- This part of wrappers/in_line.lua applies the wait list to a semaphore whose permits expire.
-- Expired permits count as free.

local function attempt()
    --- @script
end

local function isGrant(reply)
    return type(reply) == 'number'
end

--- @include waitlist/fragments/fast_path.lua
--- @include waitlist/fragments/attempt.lua
-- Returns the state of the semaphore, with the fields that attemptInOrder describes.
local function readSemaphore(waiter)
    -- Find the next permit to expire. A permit's score is its expiry time. Skip negative scores:
    -- they come from a lease so long that the time overflowed, and Java never frees such a permit.
    local overflowed = redis.pcall('zcount', KEYS[permits], '-inf', '-1')
    if type(overflowed) ~= 'number' then
        return {free = 0, ttl = -1}
    end
    local counter = tonumber(redis.pcall('get', KEYS[counter]))
    local nextToExpire = redis.call('zrange', KEYS[permits], digits(overflowed), digits(overflowed), 'withscores')
    local ttl = (tonumber(nextToExpire[2]) or math.huge) - waiter.now
    local free = counter or 0
    local total = free + redis.call('zcard', KEYS[permits])
    if counter and ttl <= 0 then
        free = free + redis.call('zcount', KEYS[permits], '0', digits(waiter.now))
    end
    if ttl < 1e12 then
        ttl = math.max(ttl, 0)
    else
        ttl = -1 -- a lease of over 30 years stands for a permit that never expires
    end
    local firstPermitId = ARGV[1]:sub(1, 16)
    return {
        free = math.max(free, 0),
        ttl = ttl,
        hasSeveralHolders = total > waiter.units,
        alreadyGranted = redis.call('zscore', KEYS[permits], firstPermitId),
    }
end

return attemptInOrder(readSemaphore)
