-- This fragment prepares the wait list for a lock that is free while its hash does not exist. It
-- expects the function attempt, takes the fast paths, and defines readLock for attemptInOrder.
--
-- Fast path: if there is no lock, no tombstone and no wait list, take the lock at once. Returning
-- here saves the time that Lua needs to create the list's functions.
if allowsFastPath and redis.call('exists', KEYS[lock], KEYS[latch], KEYS[line]) == 0 then
    return attempt(true)
end

-- Reports whether the wrapped script granted the lock. The reply for a grant is nil, or for a
-- fenced lock the array {-1, token}.
local function isGrant(reply)
    if type(reply) == 'table' then
        return reply[2] ~= nil and reply[2] ~= -1
    end
    return not reply
end

-- A reader can share the lock with other readers, so it gets a fast path even if the lock exists.
-- The pattern matches a request that allows a fast path ("0"), does not ask to check for a waiting
-- Java writer (no flag "w"), and wants to read ("r").
local isReaderWithoutCheck = terms:find('^0[^w ]* %S+ r ')
if isReaderWithoutCheck then
    --- @include waitlist/fragments/fast_path.lua
end

--- @include waitlist/fragments/attempt.lua
-- Returns the state of the lock, with the fields that attemptInOrder describes.
local function readLock()
    local ttl = redis.call('pttl', KEYS[lock])
    if ttl == -2 then -- the key does not exist
        return {free = wholeLock, ttl = -1}
    end
    local lock = {free = 0, ttl = ttl}
    local mode = redis.pcall('hget', KEYS[lock], 'mode')
    if mode == 'read' then
        lock.free = wholeLock - oneReader -- enough for further readers, but not for a writer
    elseif not mode and redis.call('hlen', KEYS[lock]) == 1 then
        lock.holder = redis.call('hkeys', KEYS[lock])[1]
    end
    return lock
end
