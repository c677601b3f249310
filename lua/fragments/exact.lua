-- exact formats an integer as plain digits. Without this step, Redis 7.2.0 to 7.2.4 would pass a
-- round number such as 100000000 to a command as "1e+8".
local function exact(n)
    return string.format('%.0f', n)
end
