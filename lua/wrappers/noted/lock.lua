-- Makes the notes follow the lock: a field has its note while it holds, and all end with the lock.
local function keepNotes()
    if redis.call('exists', KEYS[latch]) == 1 then -- the request is late, and so is its note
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
    redis.call('pexpire', KEYS[notes], life) -- if the user may not, that shows before HSET
    local holds = redis.call('hexists', KEYS[1], holder) == 1
    if holds and text ~= '' then
        redis.call('hset', KEYS[notes], holder, text)
        redis.call('pexpire', KEYS[notes], life)
    else
        redis.call('hdel', KEYS[notes], holder)
    end
    -- Readers that have crashed leave their notes, and spent tickets theirs and their ends, which
    -- the others keep alive. Those of this ticket stay, because the lock can go back to it.
    if holds and redis.call('hlen', KEYS[notes]) > 2 * redis.call('hlen', KEYS[1]) + 8 then
        for _, field in ipairs(redis.call('hkeys', KEYS[notes])) do
            if field ~= ticket and field ~= ticket .. ':ends' and redis.call('hexists', KEYS[1], field) == 0 then
                redis.call('hdel', KEYS[notes], field)
            end
        end
    end
end
