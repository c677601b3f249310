-- Renews the permits of several holds of one semaphore.
--
-- KEYS[1]  counter  number of free permits
-- KEYS[2]  permits  sorted set of the ids of held permits, scored by expiry time
-- ARGV[1]  lease    minimum remaining lease after the renewal, in ms; 0: only check that the permits are held
-- ARGV[2]  clock    the caller's time, in milliseconds since the epoch
-- ARGV[3]  idle     if KEYS[1] or KEYS[2] has a TTL, raise that TTL to at least the new lease plus this many milliseconds
-- ARGV[4]  lag      milliseconds by which the server's clock may be behind the caller's; -1: no limit
-- ARGV[5..] ids     one argument for each hold: its concatenated permit ids, 16 bytes each
-- reply    list     the array {number of renewed holds, index of each lost hold...}; the first hold has index 1
-- reply    error    the server's clock is behind by more than lag; nothing was changed
--
-- A hold is lost if any of its permits is missing or expired, because an expired permit already
-- counts as free. All holds are lost if the counter is missing, because a client that recreates the
-- counter may not count their permits.
--
-- While a cluster migrates the slot, the two keys can be on different nodes. The caller then runs
-- the script once for each key, and passes that key as both KEYS[1] and KEYS[2]. In the run for the
-- counter, ARGV[5] is empty, so the script only checks that the counter exists, and extends its
-- TTL.
--
-- Java: Redisson sees later expiry times in the sorted set. Nothing is published.

--- @include fragments/exact.lua
--- @include permits/fragments/permit_ids.lua
--- @include fragments/now.lua
local clock = tonumber(ARGV[2])
if ARGV[4] ~= '-1' and clock - now > tonumber(ARGV[4]) then
    return redis.error_reply('ERR the clock of the server is ' .. exact(clock - now) .. ' ms behind that of the client')
end
-- "ends" is the new expiry time. A permit has expired if its score is at most "over".
local ends, over = ARGV[1] == '0' and 0 or math.max(now, clock) + tonumber(ARGV[1]), math.min(now, clock)
local there = redis.call('exists', KEYS[1]) == 1 and (KEYS[1] == KEYS[2] or redis.call('type', KEYS[2]).ok == 'zset')
if there and (KEYS[1] ~= KEYS[2] or ARGV[5] ~= '') then
    -- This ZREM removes nothing. A server that is out of memory accepts the ZADD below only after
    -- another write in the same script.
    redis.call('zrem', KEYS[2], '')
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
-- The renewed holds are all holds (#ARGV - 4) minus the lost holds (#reply - 1).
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
