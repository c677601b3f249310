-- Lets the hash KEYS[1] live as long as a lease, then sets its fields by calling set. A hash
-- without a TTL keeps none. HDEL changes nothing: no group has a field without a name. But a server
-- without free memory refuses HSET only as the first write of a script. A lease can be over at
-- once, see set_hold: then set makes the hash anew, without an end.
local function setGroup(lease, set)
    redis.call('hdel', KEYS[1], '')
    local left = redis.call('pttl', KEYS[1])
    if left >= 0 and left < tonumber(lease) then
        redis.call('pexpire', KEYS[1], lease)
    end
    set()
    if left ~= -1 and redis.call('pttl', KEYS[1]) < 0 then
        redis.call('del', KEYS[1])
    end
end
