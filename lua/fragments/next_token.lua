-- Draws the next token from the counter KEYS[2]. Numbers are exact below 2^53 only here, so a
-- greater token is read again, as text. If the next number is no token, nothing is changed, and the
-- second result is an error.
--
-- With idle, the token is at least the server's time in microseconds. Unless idle is 0, the counter
-- expires so many milliseconds after the clock has passed it.
local function nextToken(idle)
    local last = redis.call('get', KEYS[2]) or '0'
    if not last:find('^%d+$') then
        return nil, redis.error_reply('NOTOKEN the counter of the fencing tokens is negative, or not an integer')
    end
    if last == '9223372036854775807' then
        return nil, redis.error_reply('NOTOKEN the counter of the fencing tokens is 2^63 - 1, and would overflow')
    end
    if not idle then
        local token = redis.call('incr', KEYS[2])
        return token < 9007199254740992 and token or redis.call('get', KEYS[2])
    end

    local now = redis.pcall('time')
    if now[1] then
        now = now[1] .. ('00000' .. now[2]):sub(-6) -- as text, which is cheaper than to format a number
    else
        -- Scripts may not call TIME here, so a TTL tells the clock, as in the fragment now. The
        -- counter serves for that, because it is set anew below. A refusal of PTTL shows first.
        local far = '99999999999999'
        redis.call('pttl', KEYS[2])
        redis.call('set', KEYS[2], last, 'pxat', far)
        now = string.format('%.0f000', far - redis.call('pttl', KEYS[2]))
    end
    local token, life = now, idle
    if #last > #now or #last == #now and last >= now then
        redis.call('incr', KEYS[2])
        token = redis.call('get', KEYS[2])
        life = string.format('%.0f', idle + math.ceil((token - now) / 1000))
    end
    if idle == '0' then
        redis.call('set', KEYS[2], token)
    else
        redis.call('set', KEYS[2], token, 'px', life)
    end
    return token
end
