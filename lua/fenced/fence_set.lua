-- Writes a key unless an earlier request for that key had a newer fencing token.
--
-- KEYS[1]    data     the key to write
-- KEYS[2]    newest   stores the newest token accepted so far; in the same hash slot as data
-- ARGV[1]    fencing  the writer's token: a positive decimal number without leading zeros
-- ARGV[2]    keep     the TTL of the key `newest` in milliseconds; 0: no TTL
-- ARGV[3]    write    the command: SET, HSET or DEL; NONE only checks and records the token
-- ARGV[4]    expire   for SET: the TTL of the data in milliseconds; 0: no TTL
-- ARGV[5..]  part     for SET: the value; for HSET: pairs of field and value
-- reply      nil      the token was accepted, and the command has run
-- reply      string   refused: the writer's token is too old, and the string is the newest accepted token; nothing was changed
--
-- A token that equals the newest token is accepted, so a holder can write many times.
--
-- The script records the token before it writes the data. So later requests with older tokens are
-- refused even if the write fails, for example because of the key's type or the ACL.
--
-- Java: Redisson does not use the key `newest`. The script also accepts the tokens of Redisson's
-- RFencedLock, because both libraries share the token counter.

local fencing, keep, write, expire = ARGV[1], ARGV[2], ARGV[3], ARGV[4]

-- Reports whether token a is less than token b. The tokens are compared as strings, because Lua's
-- numbers are exact only up to 2^53.
local function older(a, b)
    if #a ~= #b then
        return #a < #b
    end
    return a < b
end

local known = redis.call('get', KEYS[2])
if known then
    if not known:find('^[1-9]%d*$') then
        return redis.error_reply('ERR ' .. KEYS[2] .. ' must hold a fencing token, and holds something else')
    end
    if older(fencing, known) then
        return known
    end
end

if keep == '0' then
    redis.call('set', KEYS[2], fencing)
else
    redis.call('set', KEYS[2], fencing, 'px', keep)
end

if write == 'SET' and expire == '0' then
    redis.call('set', KEYS[1], ARGV[5])
elseif write == 'SET' then
    redis.call('set', KEYS[1], ARGV[5], 'px', expire)
elseif write == 'HSET' then
    for i = 5, #ARGV, 2 do
        redis.call('hset', KEYS[1], ARGV[i], ARGV[i + 1])
    end
elseif write == 'DEL' then
    redis.call('del', KEYS[1])
end
return nil
