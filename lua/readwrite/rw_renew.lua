-- Renews the leases of many owners of read/write locks, each only where the owner still holds.
--
-- KEYS[1..]  lock   hash of a lock, then the marker of the owner's read holds; a pair for each owner
-- ARGV[1]    lease  milliseconds that each lock and marker has left at least
-- ARGV[2]    strict 1: a lock without a mode counts as not held; 0: no check
-- ARGV[3..]  owner  for each pair the owner's field as a reader and as a writer; empty where it is not one
-- reply      list   the number renewed, then the index (from 1) of each pair that is lost
--
-- Other owners' markers are not touched: that of a reader that has crashed must end. A key that is
-- no hash any more is one lost lock; any other error says nothing about the locks, and ends all of
-- it.

local lease, strict = tonumber(ARGV[1]), ARGV[2] == '1'

local reply = {0}
for i = 1, #KEYS / 2 do
    local lock, marker = KEYS[2 * i - 1], KEYS[2 * i]
    local reader, writer = ARGV[2 * i + 1], ARGV[2 * i + 2]
    local found = redis.pcall('hmget', lock, reader, writer, 'mode')
    if found.err and not found.err:find('WRONGTYPE', 1, true) then
        return found
    end
    local held = (reader == '' or found[1]) and (writer == '' or found[2])
    if held and not found.err and not (strict and not found[3]) then
        if reader ~= '' and redis.call('pttl', marker) < lease and redis.call('pexpire', marker, ARGV[1]) == 0 then
            redis.call('set', marker, '1', 'px', ARGV[1]) -- without it the next reader to leave frees the lock
        end
        if redis.call('pttl', lock) < lease then
            redis.call('pexpire', lock, ARGV[1])
        end
        reply[1] = reply[1] + 1
    else
        reply[#reply + 1] = i
    end
end
return reply
