-- Renews the leases of many locks, each only where its owner still holds it.
--
-- KEYS[1..]  lock   hashes of the locks
-- ARGV[1]    lease  milliseconds that each lock has left at least
-- ARGV[2]    strict 1: a read/write lock counts as not held; 0: no check
-- ARGV[3]    prefix what the fields of all owners begin with
-- ARGV[4]    rests  the rest of the field, one word for each lock, with spaces between
-- reply      list   the number renewed, then the index (from 1) of each lock that is lost
--
-- A key that is no hash any more is one lost lock, and must not end the renewal of the others; any
-- other error says nothing about the locks, and ends all of it. A lease that lasts longer is left
-- alone, so that a renewal which arrives late can't shorten one that was given since.

local lease, strict = tonumber(ARGV[1]), ARGV[2] == '1'
local prefix, rests = ARGV[3], ARGV[4]
local reply, i = {0}, 0
for rest in rests:gmatch('[^ ]+') do
    i = i + 1
    local lock = KEYS[i]
    local found = redis.pcall('hmget', lock, prefix .. rest, 'mode')
    if found.err and not found.err:find('WRONGTYPE', 1, true) then
        return found
    end
    if found[1] and not (strict and found[2]) then
        if redis.call('pttl', lock) < lease then
            redis.call('pexpire', lock, ARGV[1])
        end
        reply[1] = reply[1] + 1
    else
        reply[#reply + 1] = i
    end
end
return reply
