-- Reads the wait list of a lock or a semaphore.
--
-- KEYS[1]  line     the wait list, a sorted set
-- reply    list     an array: the server's time in milliseconds, then the list's header and its entries in order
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
