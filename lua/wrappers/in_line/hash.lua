-- This part of wrappers/in_line.lua applies the wait list to plain, fenced, read and write locks.
-- Such a lock is free while its hash does not exist.

-- Runs the wrapped script, which acquires the lock. vacant is true if the caller has just seen that
-- neither the lock nor the request's tombstone exists, so the script need not check again.
local function attempt(vacant)
    --- @script without vacancy
end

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

--- @include waitlist/fragments/store.lua
--- @include waitlist/fragments/publish.lua
--- @include waitlist/fragments/request.lua
--- @include waitlist/fragments/unlisted.lua
--- @include waitlist/fragments/order.lua
--- @include waitlist/fragments/enter.lua
--- @include waitlist/fragments/record.lua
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

return attemptInOrder(readLock)
