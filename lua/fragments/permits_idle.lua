-- Lets the idle time, unless it is 0, begin anew after a change. Needs permits_keep. The change has
-- counted by then, so a command that the ACL refuses must not fail the script.
local function keepIdle(idle)
    if idle ~= '0' then
        pcall(function()
            --- @include fragments/now.lua
            keepKeys(0, now, tonumber(idle))
        end)
    end
end
