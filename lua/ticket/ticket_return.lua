-- Gives a lock back to the ticket from which a call has taken it in vain.
--
-- KEYS[1]  lock   hash of the lock
-- KEYS[2]  notes  hash of the notes of its holders
-- ARGV[1]  from   field of that call, which nobody uses again; so the request can come late
-- ARGV[2]  to     field of the ticket
-- ARGV[3]  lease  milliseconds that the ticket has left, unless ticket_extend has given it more
-- reply    1      done
-- reply    0      from does not hold the lock; nothing was changed

--- @include fragments/pass_hold.lua
--- @include fragments/now.lua
local from, to = ARGV[1], ARGV[2]

if redis.call('hexists', KEYS[1], from) == 0 then
    return 0
end
local ends = tonumber(redis.call('hget', KEYS[2], to .. ':ends')) or 0
local lease = string.format('%.0f', math.max(tonumber(ARGV[3]), ends - now))
passHold(from, to, lease)
redis.call('hdel', KEYS[2], from)
redis.call('pexpire', KEYS[2], lease)
return 1
