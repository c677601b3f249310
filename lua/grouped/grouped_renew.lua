-- Renews the leases of one group of values in many hashes, each only where its owner still holds
-- all values.
--
-- KEYS[1..]  lock   hashes, each of all groups of one name
-- ARGV[1]    lease  milliseconds that each group has left at least
-- ARGV[2..]  part   owner of the group, one for each hash, and then the fields of the values
-- reply      list   the number renewed, then the index (from 1) of each group that is lost
--
-- A lease that lasts longer is left alone, so that a renewal which arrives late can't shorten one
-- that was given since. A key that is no hash any more is one lost group, and must not end the
-- renewal of the others; any other error says nothing about the groups, and ends all of it.

--- @include fragments/now.lua
local lease = tonumber(ARGV[1])
local ends = now + lease
local reply = {0}
for k, lock in ipairs(KEYS) do
    local owner = ARGV[k + 1]
    local held, due = true, {}
    for i = #KEYS + 2, #ARGV do
        local field = ARGV[i] .. ':' .. owner .. ':expire_time'
        local found = redis.pcall('hmget', lock, ARGV[i], field)
        if found.err and not found.err:find('WRONGTYPE', 1, true) then
            return found
        end
        if found[1] ~= owner then
            held = false
            break
        end
        if tonumber(found[2] or 0) < ends then
            due[#due + 1] = field
        end
    end
    if held then
        reply[1] = reply[1] + 1
        redis.call('hdel', lock, '') -- as in setGroup
        local left = redis.call('pttl', lock)
        if left >= 0 and left < lease then
            redis.call('pexpire', lock, ARGV[1])
        end
        for _, field in ipairs(due) do
            redis.call('hset', lock, field, string.format('%.0f', ends))
        end
    else
        reply[#reply + 1] = k
    end
end
return reply
