-- This part of wrappers/in_line.lua applies the wait list to a grouped lock. A waiter wants a set
-- of values (a group), and the group is free while none of its values is held.

local function attempt()
    --- @script
end

local function isGrant(reply)
    return not reply
end

--- @include waitlist/fragments/fast_path.lua
--- @include waitlist/fragments/attempt.lua
-- Returns the state of the group, with the fields that attemptInOrder describes.
local function readGroup(waiter)
    local firstValue = 4 -- the index in ARGV at which the group's values begin
    local lastExpiry = 0
    local holderOfAll, busyValue
    for i = firstValue, #ARGV do
        local holder = redis.pcall('hget', KEYS[lock], ARGV[i])
        if type(holder) == 'string' then
            local expiry = redis.call('hget', KEYS[lock], ARGV[i] .. ':' .. holder .. ':expire_time')
            expiry = expiry and tonumber(expiry) or 0
            if expiry > lastExpiry then
                lastExpiry, busyValue = expiry, i - firstValue + 1
            end
        else
            holder = nil
        end
        if i == firstValue then
            holderOfAll = holder
        elseif holder ~= holderOfAll then
            holderOfAll = nil
        end
    end
    if lastExpiry > waiter.now then
        return {free = 0, ttl = lastExpiry - waiter.now, holder = holderOfAll, sharesChannel = true, busyValue = busyValue}
    end
    return {free = wholeLock, ttl = -1, sharesChannel = true}
end

return attemptInOrder(readGroup)
