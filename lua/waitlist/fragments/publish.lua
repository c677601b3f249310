-- Sends a message on the channel of the line, or with toOthers on that of the lock. Returns how
-- many clients of this server got it, or nil if the server refused it.
local function tell(commands, message, toOthers)
    local sharded, plain = 0, 0
    if commands ~= '' and commands ~= 'PUBLISH' then
        sharded = toOthers and redis.pcall('spublish', KEYS[channel], message)
            or redis.pcall('spublish', KEYS[line], message)
    end
    if commands ~= '' and commands ~= 'SPUBLISH' then
        plain = toOthers and redis.pcall('publish', KEYS[channel], message)
            or redis.pcall('publish', KEYS[line], message)
    end
    return type(sharded) == 'number' and type(plain) == 'number' and math.max(sharded, plain) or nil
end
