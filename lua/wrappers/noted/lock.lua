-- keepNotes updates the holders' notes after the wrapped script has run on the lock KEYS[1]. A
-- holder has its note only while it holds the lock, and the notes hash expires with the lock. The
-- variables holder, text, gone and ticket come from wrappers/noted.lua.
local function keepNotes()
    if redis.call('exists', KEYS[latch]) == 1 then -- a request with a tombstone must not change notes
        return
    end
    local ttl = redis.call('pttl', KEYS[1])
    if ttl <= 0 then
        redis.call('del', KEYS[notes])
        return
    end
    if gone ~= '' and redis.call('hexists', KEYS[1], gone) == 0 then
        redis.call('hdel', KEYS[notes], gone, gone .. ':ends')
    end
    if text == '' and ticket ~= '' then
        text = redis.call('hget', KEYS[notes], ticket) or ''
    end
    local life = string.format('%.0f', ttl)
    -- PEXPIRE also runs before HSET. If the ACL forbids PEXPIRE, the function then fails before it
    -- creates a hash without a TTL.
    redis.call('pexpire', KEYS[notes], life)
    local holds = redis.call('hexists', KEYS[1], holder) == 1
    if holds and text ~= '' then
        redis.call('hset', KEYS[notes], holder, text)
        redis.call('pexpire', KEYS[notes], life)
    else
        redis.call('hdel', KEYS[notes], holder)
    end
    -- Crashed readers and used tickets leave fields in the notes hash, which does not expire while
    -- other holders renew it. Delete those fields when the hash is much bigger than the lock. Keep
    -- the fields of this request's ticket, because the lock can go back to that ticket.
    if holds and redis.call('hlen', KEYS[notes]) > 2 * redis.call('hlen', KEYS[1]) + 8 then
        for _, field in ipairs(redis.call('hkeys', KEYS[notes])) do
            if field ~= ticket and field ~= ticket .. ':ends' and redis.call('hexists', KEYS[1], field) == 0 then
                redis.call('hdel', KEYS[notes], field)
            end
        end
    end
end
