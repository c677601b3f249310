-- The line of a semaphore whose permits expire. Those that have expired count as free.
local function attempt()
    --- @script
end
local function granted(reply)
    return reply[1] == 1
end
--- @include waitlist/fragments/fast_path.lua
--- @include waitlist/fragments/store.lua
--- @include waitlist/fragments/publish.lua
--- @include waitlist/fragments/request.lua
--- @include waitlist/fragments/unlisted.lua
--- @include waitlist/fragments/order.lua
--- @include waitlist/fragments/attempt.lua
return inLine(terms, attempt, granted, function(me)
    local never = redis.pcall('zcount', KEYS[4], '-inf', '-1') -- Java frees none with a negative score
    if type(never) ~= 'number' then
        return {free = 0, ttl = -1}
    end
    local free = tonumber(redis.pcall('get', KEYS[1]))
    local first = redis.call('zrange', KEYS[4], digits(never), digits(never), 'withscores')
    local ttl = (tonumber(first[2]) or math.huge) - me.now
    local several = (free or 0) + redis.call('zcard', KEYS[4]) > me.size
    if free and ttl <= 0 then
        free = free + redis.call('zcount', KEYS[4], '0', digits(me.now))
    end
    local taken = redis.call('zscore', KEYS[4], ARGV[1]:sub(1, 16))
    ttl = ttl < 1e12 and math.max(ttl, 0) or -1
    return {free = math.max(free or 0, 0), ttl = ttl, several = several, taken = taken}
end)
