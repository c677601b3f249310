-- Renews the permits of several holds of one semaphore.
--
-- KEYS[1]  counter  the free permits
-- KEYS[2]  permits  sorted set of the permits that are out, by the end of their leases
-- ARGV[1]  lease    milliseconds that each has left at least; 0 only looks for them
-- ARGV[2]  clock    the caller's time, in milliseconds since the epoch
-- ARGV[3]  idle     milliseconds for which keys with a TTL outlive that lease
-- ARGV[4]  lag      milliseconds by which the server's clock may be behind the caller's; -1: any
-- ARGV[5..] ids     of the permits of one hold, 16 bytes each
-- reply    list     how many holds were renewed; then the number of each other one, from 1
-- reply    error    the server's clock is further behind; nothing was changed
--
-- A hold is lost if it lacks a permit, or the lease of one is over: that counts as free already. So
-- are all holds without a counter: whoever sets it anew may not know of them.
--
-- While a slot moves, each of the two keys can be on another node. Then the script runs once for
-- each, with that key as both: for the sorted set, and for the counter with one hold without ids.

--- @include fragments/exact.lua
--- @include permits/fragments/permit_ids.lua
--- @include fragments/now.lua
local clock = tonumber(ARGV[2])
if ARGV[4] ~= '-1' and clock - now > tonumber(ARGV[4]) then
    return redis.error_reply('ERR the clock of the server is ' .. exact(clock - now) .. ' ms behind that of the client')
end
local ends, over = ARGV[1] == '0' and 0 or math.max(now, clock) + tonumber(ARGV[1]), math.min(now, clock)
local there = redis.call('exists', KEYS[1]) == 1 and (KEYS[1] == KEYS[2] or redis.call('type', KEYS[2]).ok == 'zset')
if there and (KEYS[1] ~= KEYS[2] or ARGV[5] ~= '') then
    redis.call('zrem', KEYS[2], '') -- a server without free memory refuses ZADD only as the first write
end
local reply = {0}
for i = 5, #ARGV do
    local held, due = there, {}
    for _, id in ipairs(permitIDs(ARGV[i])) do
        local score = held and tonumber(redis.call('zscore', KEYS[2], id))
        held = score and score > over
        if score and score < ends then
            due[#due + 1] = id
        end
    end
    if not held then
        reply[#reply + 1] = i - 4
    else
        for _, id in ipairs(due) do
            redis.call('zadd', KEYS[2], exact(ends), id)
        end
    end
end
reply[1] = #ARGV - 3 - #reply
if ends > 0 and reply[1] > 0 then
    local life = ends - over + tonumber(ARGV[3])
    local counter, permits = redis.call('pttl', KEYS[1]), redis.call('pttl', KEYS[2])
    if counter >= 0 and counter < life then
        redis.call('pexpire', KEYS[1], exact(life))
    end
    if permits >= 0 and permits < life then
        redis.call('pexpire', KEYS[2], exact(life))
    end
end
return reply
