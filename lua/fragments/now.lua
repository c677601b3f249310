-- The server's time in milliseconds since the epoch. Clients' clocks may differ, and would end each
-- other's times.
local now = redis.pcall('time')
if now[1] then
    now = now[1] * 1000 + math.floor(now[2] / 1000)
else
    -- Scripts may not call TIME here. The TTL of a key that ends at a known time tells the same
    -- clock. The first key is the only one that each script has, and it is put back as it was. Each
    -- command for that runs once before, so that a refusal changes nothing.
    local far, before = '99999999999999', redis.call('pttl', KEYS[1])
    if before == -2 then
        -- Once the key exists, its release needs PEXPIREAT. A user without it must get no grant.
        redis.call('pexpireat', KEYS[1], far)
        redis.call('del', KEYS[1])
        redis.call('set', KEYS[1], '', 'pxat', far)
    else
        if before == -1 then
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
