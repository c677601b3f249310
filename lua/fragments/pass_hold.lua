-- Gives the lock KEYS[1] from its holder to another owner, who then holds it once. The first HDEL
-- changes nothing. If the user may not run it, the script ends before the lock has two owners. On
-- the last step see set_hold.
local function passHold(from, to, lease)
    redis.call('hdel', KEYS[1], '')
    redis.call('pexpire', KEYS[1], lease)
    redis.call('hset', KEYS[1], to, '1')
    if from ~= to then
        redis.call('hdel', KEYS[1], from)
    end
    if redis.call('pttl', KEYS[1]) < 0 then
        redis.call('del', KEYS[1])
    end
end
