-- This part of wrappers/in_line.lua applies the wait list to a semaphore whose permits do not
-- expire.

local function attempt()
    --- @script
end

local function isGrant(reply)
    return type(reply) == 'number'
end

--- @include waitlist/fragments/fast_path.lua
--- @include waitlist/fragments/attempt.lua
-- Returns the state of the semaphore, with the fields that attemptInOrder describes.
local function readSemaphore()
    local free = tonumber(redis.pcall('get', KEYS[counter])) or 0
    return {free = math.max(free, 0), ttl = -1}
end

return attemptInOrder(readSemaphore)
