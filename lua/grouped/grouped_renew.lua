-- Renews the same group of values in many hashes. A group is renewed only if its owner still holds
-- all values.
--
-- KEYS[1..]  lock   one hash for each grouped lock to renew
-- ARGV[1]    lease  minimum remaining lease after the renewal, in milliseconds
-- ARGV[2..]  part   first one owner for each key, then the hash field of each value in the group
-- reply      list   the array {number of renewed groups, index of each lost group...}; the first key has index 1
--
-- A longer lease stays unchanged, so that a delayed renewal cannot shorten a newer lease.
--
-- If a key is no longer a hash, only that group is lost, and the other groups are still renewed.
-- Any other error fails the whole script, because the error does not show which groups are held.
--
-- Java: Redisson sees later expiry times and a longer TTL, as after its own renewal.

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
        -- This HDEL deletes nothing. A server that is out of memory accepts the HSET below only
        -- after another write in the same script.
        redis.call('hdel', lock, '')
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
