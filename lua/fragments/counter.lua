-- Reads the counter KEYS[1], which is nil if there is none. The second result is an error if the
-- key holds anything but a long: that is somebody's data. Java's releases can go beyond an int.
local function readCounter()
    local text = redis.call('get', KEYS[1])
    if not text then
        return nil
    end
    local value = tonumber(text)
    if value and text:find('^%-?[1-9][%d.]*e%+[89]$') and value % 1e8 == 0 and math.abs(value) < 2 ^ 31 then
        -- Earlier releases of Redlatch left this on Redis 7.2.0 to 7.2.4, and INCRBY refuses it.
        redis.call('set', KEYS[1], string.format('%.0f', value), 'keepttl')
    elseif not (text == '0' or text:find('^%-?[1-9]%d*$')) or math.abs(value) > 2 ^ 63 then
        return nil, redis.error_reply('WRONGTYPE the string is no counter of a semaphore or a countdown latch')
    end
    return value
end
