-- Gives the lock KEYS[1] from its holder to another owner, who then holds it once.
local function passHold(from, to, lease)
    setHold(to, '1', lease)
    if from ~= to then
        redis.call('hdel', KEYS[1], from)
    end
end
