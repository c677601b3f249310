-- A whole number as text. Redis 7.2.0 to 7.2.4 pass a round number to a command as 1e+8.
local function exact(n)
    return string.format('%.0f', n)
end
