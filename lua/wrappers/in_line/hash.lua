-- The wait list for plain, fenced, read and write locks, which are free while their hash is absent.

-- vacant is true if the caller has just seen that neither the lock nor the tombstone exists.
local function attempt(vacant)
    --- @script without vacancy
end

-- Fast path: one command shows that there is no lock, no tombstone and no wait list. The script
-- then returns before Lua has to create the list's functions.
if allowsFastPath and redis.call('exists', KEYS[lock], KEYS[latch], KEYS[line]) == 0 then
    return attempt(true)
end

-- A grant is nil. For a fenced lock, a grant is an array whose second element is the token.
local function isGrant(reply)
    if type(reply) == 'table' then
        return reply[2] ~= nil and reply[2] ~= -1
    end
    return not reply
end

-- A reader can join other readers, so it has a second fast path. The pattern matches terms that
-- want "r" and lack the flag "w", which would ask for a check for an unlisted writer.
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
