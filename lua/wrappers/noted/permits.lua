-- Makes the notes follow the permits. The ids of a hold begin with the same 12 bytes, which are the
-- field of its note. The value is the rest of the first id, and then the text.
local function update()
    local out = redis.call('zcard', KEYS[permits])
    if out == 0 then
        redis.call('del', KEYS[notes])
        return
    end
    local ends = tonumber(redis.call('zscore', KEYS[permits], holder))
    if not ends then
        if ticket ~= holder then -- else it was to get a new lease, and the hold can have other permits
            redis.call('hdel', KEYS[notes], holder:sub(1, 12))
        end
        return
    end
    if text == '' and ticket ~= '' then
        text = (redis.call('hget', KEYS[notes], ticket:sub(1, 12)) or ''):sub(5)
    end
    if text == '' then
        return
    end
    --- @include fragments/now.lua
    local life = string.format('%.0f', math.max(ends - now, redis.call('pttl', KEYS[notes]), 1))
    redis.call('pexpire', KEYS[notes], life) -- if the user may not, that shows before HSET
    redis.call('hset', KEYS[notes], holder:sub(1, 12), holder:sub(13) .. text)
    redis.call('pexpire', KEYS[notes], life)
    -- Holders that have crashed leave their notes, which the others keep alive. That of the ticket
    -- stays, because the permits can go back to it.
    if redis.call('hlen', KEYS[notes]) > 2 * out + 8 then
        local all = redis.call('hgetall', KEYS[notes])
        for i = 1, #all, 2 do
            local id = all[i] .. all[i + 1]:sub(1, 4)
            if id ~= ticket and not redis.call('zscore', KEYS[permits], id) then
                redis.call('hdel', KEYS[notes], all[i])
            end
        end
    end
end

-- A caller takes a command that the ACL refuses to mean that the permits are as before.
local function keepNotes()
    pcall(update)
end
