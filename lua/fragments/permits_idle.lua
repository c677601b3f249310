-- Lets the idle time, unless it is 0, begin anew after a change. Needs permits_keep. The change has
-- counted by then, so a command that the ACL refuses must not fail the script.
local function keepIdle(idle)
    if idle ~= '0' then
        pcall(function()
            local at = redis.call('time')
            keepKeys(0, at[1] * 1000 + math.floor(at[2] / 1000), tonumber(idle))
        end)
    end
end
