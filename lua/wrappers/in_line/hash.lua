-- The line of a lock that is free while its hash is missing: plain, fenced, read and write locks.
local function attempt(vacant)
    --- @script without vacancy
end
if terms:byte() == 48 and redis.call('exists', KEYS[lock], KEYS[latch], KEYS[line]) == 0 then
    return attempt(true)
end
local function granted(reply)
    return not reply or type(reply) == 'table' and reply[2] ~= nil and reply[2] ~= -1 -- the latter has a token
end
if terms:find('^0[^w ]* %S+ r ') then -- a reader that need not look for a writer
    --- @include waitlist/fragments/fast_path.lua
end
--- @include waitlist/fragments/store.lua
--- @include waitlist/fragments/publish.lua
--- @include waitlist/fragments/request.lua
--- @include waitlist/fragments/unlisted.lua
--- @include waitlist/fragments/order.lua
--- @include waitlist/fragments/attempt.lua
return inLine(terms, attempt, granted, function()
    local ttl = redis.call('pttl', KEYS[1])
    if ttl == -2 then
        return {free = whole, ttl = -1}
    end
    local mode = redis.pcall('hget', KEYS[1], 'mode')
    local holder = not mode and redis.call('hlen', KEYS[1]) == 1 and redis.call('hkeys', KEYS[1])[1]
    return {free = mode == 'read' and whole - oneRead or 0, ttl = ttl, holder = holder}
end)
