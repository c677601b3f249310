-- Returns the number of receivers from the replies of SPUBLISH and PUBLISH, or nil if the server
-- rejected either command. The result is the larger reply and not the sum, because one client can
-- receive both messages.
local function receivers(sharded, plain)
    if type(sharded) == 'number' and type(plain) == 'number' then
        return math.max(sharded, plain)
    end
    return nil
end

-- Publishes a message on the wait list's channel. commands is PUBLISH, SPUBLISH, both, or empty to
-- publish nothing. Returns how many clients of this server received the message, or nil on failure.
local function publishToList(commands, message)
    local sharded = 0
    local plain = 0
    if commands ~= '' and commands ~= 'PUBLISH' then
        sharded = redis.pcall('spublish', KEYS[line], message)
    end
    if commands ~= '' and commands ~= 'SPUBLISH' then
        plain = redis.pcall('publish', KEYS[line], message)
    end
    return receivers(sharded, plain)
end
