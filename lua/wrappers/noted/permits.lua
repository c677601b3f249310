-- update stores or deletes a hold's note after the wrapped script has changed the permits. The
-- variables holder, text and ticket come from wrappers/noted.lua.
--
-- All permit ids of one hold share their first 12 bytes, which are the note's field in the notes
-- hash. The field's value is the last 4 bytes of the hold's first id, followed by the note's text.
local function update()
    local out = redis.call('zcard', KEYS[permits])
    if out == 0 then
        redis.call('del', KEYS[notes])
        return
    end
    local ends = tonumber(redis.call('zscore', KEYS[permits], holder))
    if not ends then
        -- The hold's first permit is gone, so delete the note. The exception is a request that only
        -- sets a new lease (ticket equals holder), because the hold may still have other permits.
        if ticket ~= holder then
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
    -- PEXPIRE also runs before HSET. If the ACL forbids PEXPIRE, the function then fails before it
    -- creates a hash without a TTL.
    redis.call('pexpire', KEYS[notes], life)
    redis.call('hset', KEYS[notes], holder:sub(1, 12), holder:sub(13) .. text)
    redis.call('pexpire', KEYS[notes], life)
    -- Crashed holders leave their notes in the hash, which does not expire while other holders
    -- renew it. Delete those notes when there are many more notes than held permits. Keep the note
    -- of this request's ticket, because the permits can go back to that ticket.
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

-- keepNotes updates the notes, and ignores errors. The wrapped script may already have changed the
-- permits, but after an ACL error the client would assume that nothing has changed.
local function keepNotes()
    pcall(update)
end
