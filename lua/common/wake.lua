-- Wakes those who listen on a channel of a free lock, or only counts them.
--
-- KEYS[1]  lock     hash of the lock
-- KEYS[2]  channel  where they listen
-- ARGV[1]  publish  PUBLISH, SPUBLISH, or both with a space between
-- ARGV[2]  turn     1 to wake them; 0 to send a message that Redisson ignores
-- reply    n        so many clients of this server got the message
-- reply    -1       not known: the lock is not free, or the server refused the message

--- @include fragments/publish.lua
if redis.call('hlen', KEYS[1]) > 0 then
    return -1
end
local refusal, receivers = publish(ARGV[1], ARGV[2] == '1' and '0' or '2')
return refusal and -1 or receivers
