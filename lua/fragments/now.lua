-- now is the server's time in Unix milliseconds. Scripts use the server's clock because a client
-- with a fast clock would expire the entries of other clients too early.
local now = redis.pcall('time')
if now[1] then
    now = now[1] * 1000 + math.floor(now[2] / 1000)
else
    -- This server forbids TIME in scripts. So let a key expire at a known time, far in the future,
    -- and subtract its TTL to get the current time. The code borrows KEYS[1], which every script
    -- has, and restores the key afterwards. The DEL and PERSIST before the change only test the
    -- permissions: if the ACL forbids restoring the key, the script fails while the key is still
    -- unchanged.
    local far, before = '99999999999999', redis.call('pttl', KEYS[1])
    if before == -2 then -- the key does not exist
        -- This PEXPIREAT changes nothing, but fails if the ACL forbids the command. A later release
        -- needs PEXPIREAT to read the time, and a client must not acquire what it can't release.
        redis.call('pexpireat', KEYS[1], far)
        redis.call('del', KEYS[1])
        redis.call('set', KEYS[1], '', 'pxat', far)
    else
        if before == -1 then -- the key has no TTL
            redis.call('persist', KEYS[1])
        end
        redis.call('pexpireat', KEYS[1], far)
    end
    now = far - redis.call('pttl', KEYS[1])
    if before == -2 then
        redis.call('del', KEYS[1])
    elseif before == -1 then
        redis.call('persist', KEYS[1])
    else
        redis.call('pexpireat', KEYS[1], string.format('%.0f', now + before))
    end
end
