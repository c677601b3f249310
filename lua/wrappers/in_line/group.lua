-- The line of a group, which is free while none of its values is held.
local function attempt()
    --- @script
end
local function granted(reply)
    return not reply
end
--- @include waitlist/fragments/fast_path.lua
--- @include waitlist/fragments/store.lua
--- @include waitlist/fragments/publish.lua
--- @include waitlist/fragments/request.lua
--- @include waitlist/fragments/unlisted.lua
--- @include waitlist/fragments/order.lua
--- @include waitlist/fragments/attempt.lua
return inLine(terms, attempt, granted, function(me)
    local last, one = 0, nil
    for i = 4, #ARGV do
        local holder = redis.pcall('hget', KEYS[1], ARGV[i])
        one = type(holder) == 'string' and (i == 4 or one == holder) and holder
        if type(holder) == 'string' then
            local ends = redis.call('hget', KEYS[1], ARGV[i] .. ':' .. holder .. ':expire_time')
            last = math.max(last, ends and tonumber(ends) or 0)
        end
    end
    if last > me.now then
        return {free = 0, ttl = last - me.now, holder = one, partial = true}
    end
    return {free = whole, ttl = -1, partial = true}
end)
