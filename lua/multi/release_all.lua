-- Frees several plain locks of one owner: it runs the script release for each of them.
--
-- KEYS[1]    lock     hash of the first lock
-- KEYS[2]    channel  where its waiters listen
-- KEYS[3]    latch    as in release
-- KEYS[4..]  line     its line, or the lock again to count idle clients too; then the same four keys of each further lock
-- ARGV[1]    owner    field of the owner
-- ARGV[2]    zero     the count of release
-- ARGV[3]    unused   the lease of release, which that count does not need
-- ARGV[4]    publish  PUBLISH, SPUBLISH, or both with a space between
-- ARGV[5]    strict   1: a read/write lock counts as not held; 0: no check
-- reply      list     for each lock the reply of release, but 0 for nil, -1 for an error, and 1 if only idle clients got the message
--
-- An error at the first lock is that of the script: nothing has changed then, and the client must
-- learn that the server is a replica, for example. A later error must not hide what was freed.

local function release(KEYS)
    --- @include plain/release.lua
end

-- A Redlatch client stays subscribed for a while after its wait. It listens to the line too, as
-- Java never does, but has no entry there. The line's first member holds its notes.
local function allIdle(KEYS, listeners)
    if KEYS[4] == KEYS[1] or redis.pcall('zrange', KEYS[4], '1', '1')[1] then
        return false
    end
    local commands = ARGV[4] or 'PUBLISH'
    local sharded = commands ~= 'PUBLISH' and redis.pcall('spublish', KEYS[4], '')
    local plain = commands ~= 'SPUBLISH' and redis.pcall('publish', KEYS[4], '')
    return listeners <= math.max(type(sharded) == 'number' and sharded or 0, type(plain) == 'number' and plain or 0)
end

local function releaseAndCount(keys)
    local reply = release(keys)
    if type(reply) == 'number' and reply > 1 and allIdle(keys, reply - 1) then
        return 1
    end
    return reply
end

local replies = {releaseAndCount(KEYS) or 0}
for i = 5, #KEYS, 4 do
    local ran, reply = pcall(releaseAndCount, {KEYS[i], KEYS[i + 1], KEYS[i + 2], KEYS[i + 3]})
    replies[#replies + 1] = ran and (reply or 0) or -1
end
return replies
