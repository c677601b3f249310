-- Reads the line of a lock or a semaphore.
--
-- KEYS[1]  line     sorted set of the waiters
-- reply    list     the server's time in milliseconds, and then the members in their order

--- @include fragments/now.lua
local members = redis.pcall('zrange', KEYS[1], '0', '1001')
members = members.err and {} or members
table.insert(members, 1, string.format('%.0f', now))
return members
