-- Takes several plain locks for an owner that holds none of them yet: all, or none.
--
-- KEYS[1..]  lock     hash of a lock, then the request's latch for it, its line and its channel; and so on
-- ARGV[1]    lease    milliseconds until the locks expire by themselves
-- ARGV[2]    owner    field of the owner
-- ARGV[3]    waits    1: the caller can wait, so a lock whose line has waiters counts as busy
-- ARGV[4]    publish  as in release, to count who waits for the busy locks; empty to count nobody
-- reply      nil      taken: the owner's count is 1 in each lock
-- reply      n        none taken: lock n, from 1, is busy
-- reply      -n       none taken: lock n needs the script acquire, which knows all rare cases
-- reply      {n}      none taken: the holder of lock n has a thread id as Java has them
--
-- Each lock has a latch of its own, because the client settles each by itself. One latch blocks the
-- whole request.

local lease, owner, waits, commands = ARGV[1], ARGV[2], ARGV[3] == '1', ARGV[4]

local function receivers(channel, message)
    local sharded = commands ~= 'PUBLISH' and redis.pcall('spublish', channel, message)
    local plain = commands ~= 'SPUBLISH' and redis.pcall('publish', channel, message)
    return math.max(type(sharded) == 'number' and sharded or 0, type(plain) == 'number' and plain or 0)
end

-- Says whether somebody listens for releases, but not to the line: see countOthers in line_others.
-- Such a waiter gets its turn only if a waiter of the line enters it there.
local function othersWait(line, channel)
    local all = commands ~= '' and receivers(channel, '2') or 0
    return all > 0 and all > receivers(line, '')
end

-- Returns the sign of the reply if something keeps the request from a lock, or 0 for Java. The
-- thread ids that Redlatch makes have 19 digits.
local function obstacle(lock, latch, line, channel)
    if redis.call('exists', lock) == 1 then
        --- @include fragments/of_lock.lua
        local hash = redis.pcall('hlen', lock) == 1 and redis.call('hgetall', lock)
        if not hash or hash[1] == owner or not ofLock(hash) then
            return -1
        end
        return #hash[1]:match('%d*$') < 19 and 0 or othersWait(line, channel) and -1 or 1
    elseif redis.call('exists', latch) == 1 then
        return -1
    elseif waits then
        local first = redis.pcall('zrange', line, '0', '1') -- the notes, and an entry
        local unseen = (first[1] or ''):match('^notes %d+ %d+ %d+ %d+ (%d)')
        if unseen == '1' then
            return -1 -- waiters that nobody can count get their turns by the line alone
        end
        return unseen and first[2] and (othersWait(line, channel) and -1 or 1)
    end
end

local busy
for i = 1, #KEYS, 4 do
    if redis.call('exists', KEYS[i], KEYS[i + 1], KEYS[i + 2]) > 0 then
        local sign = obstacle(KEYS[i], KEYS[i + 1], KEYS[i + 2], KEYS[i + 3])
        if sign == 0 then
            return {(i + 3) / 4}
        elseif sign == -1 or sign and commands == '' then
            return sign * (i + 3) / 4
        end
        busy = busy or sign and (i + 3) / 4
    end
end
if busy then
    return busy
end
for i = 1, #KEYS, 4 do
    local reply = redis.pcall('hset', KEYS[i], owner, '1')
    if reply == 1 then
        reply = redis.pcall('pexpire', KEYS[i], lease)
    end
    if type(reply) == 'table' and reply.err then -- no lock stays without the rest, or without a TTL
        for taken = 1, i, 4 do
            redis.pcall('del', KEYS[taken])
        end
        return reply
    end
end
