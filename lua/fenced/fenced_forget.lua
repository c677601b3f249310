-- Deletes the token counter of an unused fenced lock. The lock must be free, and the counter must
-- have the expected value.
--
-- KEYS[1]  lock   the lock's hash
-- KEYS[2]  token  counter of the fencing tokens
-- ARGV[1]  last   the expected value of the counter, as a decimal number
-- reply    1      the counter was deleted
-- reply    0      there is no counter
-- reply    -1     the lock is held; nothing was changed
-- reply    -2     the counter has a different value; nothing was changed
-- reply    error  WRONGTYPE: the key is not a lock; nothing was changed
--
-- Java: Redisson shares the counter, so its tokens start again at 1.

local fields = redis.call('hlen', KEYS[1])
if fields > 0 then
    --- @include fragments/refuse.lua
    return isLock(fields, true) and -1 or refuse(kind(fields))
end
local last = redis.call('get', KEYS[2])
if not last then
    return 0
end
-- The tokens are compared as strings, because Lua's numbers are exact only up to 2^53.
if last ~= ARGV[1] then
    return -2
end
redis.call('del', KEYS[2])
return 1
