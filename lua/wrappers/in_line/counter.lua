-- The line of a semaphore whose permits do not expire.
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
return inLine(terms, attempt, granted, function()
    return {free = math.max(tonumber(redis.pcall('get', KEYS[1])) or 0, 0), ttl = -1}
end)
