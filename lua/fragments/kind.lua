--- @include fragments/of_lock.lua
-- isLock reports whether the hash KEYS[1] is a lock. length is its number of fields.
--
-- Reading all fields of a big hash is slow, so isLock guesses from the TTL in two cases. It returns
-- false for a hash with over 1000 fields and no TTL. If glance is true, it returns true for a hash
-- with over 16 fields and a TTL. That guess can mistake application data for a lock, so set glance
-- only if the script will not change such a hash.
local function isLock(length, glance)
    if length > 16 then
        local ttl = redis.call('pttl', KEYS[1])
        if ttl == -1 and length > 1000 or ttl ~= -1 and glance then
            return ttl ~= -1
        end
    end
    return ofLock(redis.call('hgetall', KEYS[1]))
end

local noLock = 'record of other data, and no lock'

-- kind describes the hash KEYS[1] for an error message. length is its number of fields. A
-- read/write lock has the field "mode". A plain, fair or fenced lock has one field. A grouped lock
-- has several fields and no mode.
local function kind(length)
    if not isLock(length, true) then
        return noLock
    end
    local lockMode = redis.call('hget', KEYS[1], 'mode')
    if lockMode then
        return 'read/write lock in mode ' .. lockMode
    end
    return length == 1 and 'plain, fair or fenced lock' or 'grouped multi-lock, or no lock'
end
