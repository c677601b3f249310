-- This fragment ends the script with a refusal, unless all locks can be granted. The script must
-- define owner, waits, commands and lockKeys. The first lockKeys keys are the locks' keys, four for
-- each lock. The header of acquire_all.lua explains the keys, the arguments and the refusals.

-- Publishes a message, and returns the number of subscribers that received it. An error counts as
-- 0.
local function receivers(channel, message)
    local sharded = commands ~= 'PUBLISH' and redis.pcall('spublish', channel, message)
    local plain = commands ~= 'SPUBLISH' and redis.pcall('publish', channel, message)
    return math.max(type(sharded) == 'number' and sharded or 0, type(plain) == 'number' and plain or 0)
end

-- Reports whether the lock has waiters that do not use the wait list (unlisted clients, such as
-- Java). All waiters subscribe to the lock's channel, but only users of the wait list also
-- subscribe to the channel `line`. So the function compares the two numbers of subscribers.
--
-- Such a lock must be acquired separately. Unlisted clients get a turn only through an entry that
-- another waiter adds to the wait list for them, and this script adds no entries. See countUnlisted
-- in waitlist/fragments/unlisted.lua.
local function othersWait(line, channel)
    local all = commands ~= '' and receivers(channel, '2') or 0
    return all > 0 and all > receivers(line, '')
end

-- Checks one lock, and returns nil if the lock can be granted. Otherwise the result is 1 if the
-- lock is busy, 0 if its holder seems to be Java, and -1 if the lock must be acquired separately.
local function obstacle(lock, latch, line, channel)
    if redis.call('exists', lock) == 1 then
        --- @include fragments/of_lock.lua
        local hash = redis.pcall('hlen', lock) == 1 and redis.call('hgetall', lock)
        if not hash or hash[1] == owner or not ofLock(hash) then
            return -1
        end
        -- Redlatch generates thread ids with 19 digits, so a shorter id suggests a Java holder.
        return #hash[1]:match('%d*$') < 19 and 0 or othersWait(line, channel) and -1 or 1
    elseif redis.call('exists', latch) == 1 then
        return -1
    elseif waits then
        local first = redis.pcall('zrange', line, '0', '1') -- the wait list's header and first entry
        -- The wait list's first member is a header: "notes" and several numbers. unseen is the
        -- fifth number, the field hasUncounted in waitlist/fragments/store.lua. It is 1 if clients
        -- outside the wait list, such as Java, seem to want the lock although counting subscribers
        -- does not show them.
        local unseen = (first[1] or ''):match('^notes %d+ %d+ %d+ %d+ (%d)')
        if unseen == '1' then
            return -1 -- only an acquisition through the wait list gives those clients a turn
        end
        return unseen and first[2] and (othersWait(line, channel) and -1 or 1)
    end
end

-- Check all locks before granting any. busy is the index (from 1) of the first busy lock. Unless
-- commands is empty, the loop continues after that lock: a later lock may have a Java holder or
-- need a separate acquisition, and the client must learn that first.
local busy
for i = 1, lockKeys, 4 do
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
