-- keepIdle resets the TTL of a semaphore's keys after a change, so that they expire "idle"
-- milliseconds after all leases have expired. It does nothing if idle is "0". Errors such as an ACL
-- denial are ignored, because the change has already taken effect, and the script must report
-- success. Needs fragments/permits_keep.lua.
local function keepIdle(idle)
    if idle ~= '0' then
        pcall(function()
            --- @include fragments/now.lua
            keepKeys(0, now, tonumber(idle))
        end)
    end
end
