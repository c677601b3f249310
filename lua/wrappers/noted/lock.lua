-- keepNotes updates the holders' notes after the wrapped script has run on the lock KEYS[1]. A
-- holder has its note only while it holds the lock, and the notes hash expires with the lock. The
-- variables holder, text, gone and ticket come from wrappers/noted.lua.
local function keepNotes()
    if redis.call('exists', KEYS[latch]) == 1 then -- the request's tombstone exists, so the request must do nothing
        return
    end
    local ttl = redis.call('pttl', KEYS[1])
    if ttl <= 0 then
        redis.call('del', KEYS[notes])
        return
    end
    if gone ~= '' and redis.call('hexists', KEYS[1], gone) == 0 then
        -- The field "<holder>:ends" is an expiry time that ticket_extend may have stored.
        redis.call('hdel', KEYS[notes], gone, gone .. ':ends')
    end
    if text == '' and ticket ~= '' then
        text = redis.call('hget', KEYS[notes], ticket) or ''
    end
    local life = string.format('%.0f', ttl)
    -- Run PEXPIRE before HSET too, to test the permission. If the ACL forbids PEXPIRE, the function
    -- fails here, before HSET can create a hash without a TTL.
    redis.call('pexpire', KEYS[notes], life)
    local holds = redis.call('hexists', KEYS[1], holder) == 1
    if holds and text ~= '' then
        redis.call('hset', KEYS[notes], holder, text)
        redis.call('pexpire', KEYS[notes], life)
    else
        redis.call('hdel', KEYS[notes], holder)
    end
    -- Delete the notes of former holders, such as crashed readers, once the notes hash has many
    -- more fields than the lock. Those notes never expire while other holders renew the hash.
    --
    -- Keep the fields of `ticket`, a hold that is being passed between processes. This request
    -- takes over that hold, and a failed takeover returns the lock to the ticket.
    if holds and redis.call('hlen', KEYS[notes]) > 2 * redis.call('hlen', KEYS[1]) + 8 then
        for _, field in ipairs(redis.call('hkeys', KEYS[notes])) do
            if field ~= ticket and field ~= ticket .. ':ends' and redis.call('hexists', KEYS[1], field) == 0 then
                redis.call('hdel', KEYS[notes], field)
            end
        end
    end
end
