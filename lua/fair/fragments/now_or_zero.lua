-- The server's time for a release, or 0 if the user may read no clock. A free fair lock is granted
-- without a clock, so its release must work without one. At time 0, no waiter counts as dead.
local function nowOrZero()
    local known, time = pcall(function()
        --- @include fragments/now.lua
        return now
    end)
    return known and time or 0
end
