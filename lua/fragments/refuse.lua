--- @include fragments/kind.lua
-- refuse returns the error reply for a hash that is not the expected kind of lock. Its argument
-- describes the hash that was found.
local function refuse(what)
    return redis.error_reply('WRONGTYPE the hash is a ' .. what)
end
