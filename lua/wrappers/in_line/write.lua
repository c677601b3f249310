-- This part of wrappers/in_line.lua applies the wait list to a write lock.

-- Runs the wrapped script, which acquires the lock. vacant is true if the caller has just seen that
-- neither the lock nor the request's tombstone exists, so the script need not check again.
local function attempt(vacant)
    --- @script without vacancy
end

--- @include waitlist/fragments/hash.lua
-- Like readLock, but also names a writer that has no read holds as the only holder.
local function readWriteLock()
    local lock = readLock()
    if lock.free == 0 and not lock.holder and redis.pcall('hlen', KEYS[lock]) == 2 then
        for _, field in ipairs(redis.call('hkeys', KEYS[lock])) do
            lock.holder = field:match('^(.*):write$') or lock.holder
        end
    end
    return lock
end

-- Reports whether unlisted clients (such as Java) want the lock. An entry for 0 clients is no
-- evidence by itself, because a busy client adds one every second, just in case.
local function unlistedClientsWait()
    local list = readList(frontLength, 0)
    local place = list and placeOf(list, unlistedId)
    return place and (entryAt(list, place).want ~= '0' or list.header.hasUncounted == 1)
end

local reply = attemptInOrder(readWriteLock)
if type(reply) == 'table' and reply[1] == 'line' and unlistedClientsWait() then
    reply[1] = 'line+others'
end
return reply
