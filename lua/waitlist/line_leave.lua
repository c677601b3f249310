-- Removes a waiter that gives up from the wait list, and notifies the waiters that are now first.
--
-- KEYS[1]  line     the wait list, a sorted set; also the name of the list's channel
-- ARGV[1]  id       id of the waiter's entry
-- ARGV[2]  publish  PUBLISH, SPUBLISH, or both with a space between; empty to notify nobody
-- ARGV[3]  number   number of the waiter's entry; with 0 the whole list is searched
-- reply    0        always, also if the list had no such entry
--
-- Java: Redisson uses neither the wait list nor its channel, and sees nothing of this script.

--- @include waitlist/fragments/store.lua
--- @include waitlist/fragments/publish.lua
local id = ARGV[1]
local entriesToRead = frontLength
if ARGV[3] == '0' then
    entriesToRead = allEntries
end
local list = readList(entriesToRead, tonumber(ARGV[3]))
if not list then
    return 0
end
local vacated = placeOf(list, id)
if not vacated then
    return 0
end
removeEntry(list, vacated)

-- The leaving client is notified too, because another of its calls may have begun to wait with the
-- same entry meanwhile. That call then enters the list again.
local notifications = {'!' .. id}
-- The front of the list is one waiter, or a run of readers. Only waiters that have moved up to the
-- front need a notification.
local wanted = 0
for place = 1, #list do
    local entry = entryAt(list, place)
    if entry.id ~= unlistedId then
        if entry.want == 'r' then
            wanted = wanted + oneReader
        else
            wanted = wanted + wholeLock
        end
        if wanted > wholeLock then
            break
        end
        if place >= vacated then
            notifications[#notifications + 1] = '!' .. entry.id
        end
    end
end

local ttl = 0 -- a list without waiters is deleted
if wanted > 0 then
    ttl = math.max(redis.call('pttl', KEYS[1]), 1)
end
writeList(list, ttl)
-- A message normally begins with a waiter's id and three numbers about the lock. This script does
-- not read the lock, so it sends the placeholders "- 0 0 0".
publishToList(ARGV[2], '- 0 0 0 ' .. table.concat(notifications, ' '))
return 0
