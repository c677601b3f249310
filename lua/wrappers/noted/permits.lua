-- update stores or deletes a hold's note after the wrapped script has changed the permits. The
-- variables holder, text and ticket come from wrappers/noted.lua.
--
-- A hold can have several permits, whose 16-byte ids share their first 12 bytes. These 12 bytes are
-- the hold's field in the notes hash. The field's value is the last 4 bytes of the first permit's
-- id, followed by the note's text.
local function update()
    local out = redis.call('zcard', KEYS[permits])
    if out == 0 then
        redis.call('del', KEYS[notes])
        return
    end
    local ends = tonumber(redis.call('zscore', KEYS[permits], holder))
    if not ends then
        -- The hold's first permit is no longer held, so delete the note. But keep the note if the
        -- request only sets a new lease, because the hold may still have other permits. The client
        -- marks such a request by passing the same id as `ticket` and as `holder`.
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
    -- Run PEXPIRE before HSET too, to test the permission. If the ACL forbids PEXPIRE, the function
    -- fails here, before HSET can create a hash without a TTL.
    redis.call('pexpire', KEYS[notes], life)
    redis.call('hset', KEYS[notes], holder:sub(1, 12), holder:sub(13) .. text)
    redis.call('pexpire', KEYS[notes], life)
    -- Delete the notes of crashed holders once there are many more notes than held permits. Those
    -- notes never expire while other holders renew the hash.
    --
    -- Keep the note of `ticket`, a hold that is being passed between processes. This request takes
    -- over that hold, and a failed takeover returns the permits to the ticket.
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

-- keepNotes updates the notes, and ignores errors. If it returned an ACL error, the client would
-- assume that nothing has changed, although the wrapped script may have changed the permits.
local function keepNotes()
    pcall(update)
end
