-- This fragment gives each lock to the owner. If the server rejects a write, it ends the script
-- with that error. The script must define lease, owner and lockKeys, as for check_all.lua.
for i = 1, lockKeys, 4 do
    local reply = redis.pcall('hset', KEYS[i], owner, '1')
    if reply == 1 then
        reply = redis.pcall('pexpire', KEYS[i], lease)
    end
    if type(reply) == 'table' and reply.err then
        -- Undo all grants, so that the owner has no partial set of locks, and no lock lacks a TTL.
        for taken = 1, i, 4 do
            if redis.pcall('del', KEYS[taken]) ~= 1 then -- see fragments/undo.lua
                redis.pcall('hdel', KEYS[taken], owner)
            end
        end
        return reply
    end
end
