-- Reads the wait list of a lock or a semaphore.
--
-- KEYS[1]  line     the wait list, a sorted set
-- reply    list     the array {server's time in ms, header, entry, ...}: after the time come the sorted set's members in order; waitlist/fragments/store.lua has their format
--
-- A key of another type counts as an empty list.
--
-- Java: Redisson does not use the wait list, and sees nothing of this script.

--- @include fragments/now.lua
local members = redis.pcall('zrange', KEYS[1], '0', '1001')
if members.err then
    members = {}
end
table.insert(members, 1, string.format('%.0f', now))
return members
