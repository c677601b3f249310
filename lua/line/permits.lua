-- The line of a semaphore whose permits expire. Those that have expired count as free.
local function granted(reply)
    return reply[1] == 1
end
--- @include line_absent
--- @include line_entries
--- @include line_terms
--- @include line_others
--- @include line_order
--- @include line_attempt
return inLine(function()
    local never = redis.pcall('zcount', KEYS[4], '-inf', '-1') -- Java frees none with a negative score
    if type(never) ~= 'number' then
        return 0, -1
    end
    local free = tonumber(redis.pcall('get', KEYS[1]))
    local first = redis.call('zrange', KEYS[4], digits(never), digits(never), 'withscores')
    local ttl = (tonumber(first[2]) or math.huge) - now
    me.beside = (free or 0) + redis.call('zcard', KEYS[4]) > me.size
    if free and ttl <= 0 then
        free = free + redis.call('zcount', KEYS[4], '0', digits(now))
    end
    return math.max(free or 0, 0), ttl < 1e12 and math.max(ttl, 0) or -1
end, granted)
