-- nowOrZero returns the server's time in milliseconds, or 0 if the ACL denies every way to read the
-- clock. A free fair lock is granted without the clock, so the release must also work without the
-- clock. At time 0, no waiter's deadline has passed.
local function nowOrZero()
    local known, time = pcall(function()
        --- @include fragments/now.lua
        return now
    end)
    return known and time or 0
end
