-- nowOrZero returns the server's time in milliseconds, or 0 if the ACL forbids reading the clock. A
-- client with such an ACL can still acquire a free fair lock, so it must also be able to release
-- the lock. With the time 0, no deadline seems to have passed, so no waiter is dropped.
local function nowOrZero()
    local known, time = pcall(function()
        --- @include fragments/now.lua
        return now
    end)
    return known and time or 0
end
