-- keepIdle restarts a semaphore's idle timeout after a change. idle is the timeout in milliseconds;
-- "0" disables it. Errors such as an ACL denial are ignored, because the change has already taken
-- effect, and the script must report success. Needs fragments/permits_keep.lua.
local function keepIdle(idle)
    if idle ~= '0' then
        pcall(function()
            --- @include fragments/now.lua
            keepKeys(0, now, tonumber(idle))
        end)
    end
end
