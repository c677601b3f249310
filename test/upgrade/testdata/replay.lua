-- Runs the function old on the server, and records its commands with their replies. The function
-- new must then send the same commands in the same order, and return the same reply. So both
-- leave the same keys, and publish the same messages.
--
-- The last argument is the situation, which fixes the clock, the subscribers and a refused command.
local situation = cjson.decode(table.remove(ARGV))
local now = math.floor(situation.Micros / 1000)

-- Keys expire by the fixed clock.
local expiries = redis.call('hgetall', 'expiries')
for i = 1, #expiries, 2 do
    if tonumber(expiries[i + 1]) <= now or redis.call('exists', expiries[i]) == 0 then
        redis.call('del', expiries[i])
        redis.call('hdel', 'expiries', expiries[i])
    end
end

local function execute(...)
    local command, key, value = ...
    if command == situation.Refused then
        return {err = 'REFUSED'}
    elseif command == 'time' then
        return {string.format('%.0f', math.floor(now / 1000)), tostring(situation.Micros % 1000000)}
    elseif command:find('publish') then
        return situation.Listed + (key == 'channel' and situation.Unlisted or 0)
    elseif command == 'pexpire' and redis.call('exists', key) == 1 then
        redis.call('hset', 'expiries', key, string.format('%.0f', now + value))
        return 1
    elseif command == 'pttl' and redis.call('exists', key) == 1 then
        return (redis.call('hget', 'expiries', key) or now - 1) - now
    end
    return redis.pcall(...)
end

local function copy(value)
    return cmsgpack.unpack(cmsgpack.pack(value))
end

-- Returns the script's reply, and a transcript. replies has the replies of an earlier run, or is
-- filled by this run.
local function run(script, replies, send)
    local transcript = {}
    local function protected(...)
        transcript[#transcript + 1] = cjson.encode({...})
        if send then
            replies[#transcript] = send(...)
        end
        return copy(replies[#transcript])
    end
    local function raising(...)
        local reply = protected(...)
        if type(reply) == 'table' and reply.err then
            error('REFUSED', 0)
        end
        return reply
    end
    local ran, reply = pcall(script, {call = raising, pcall = protected, error_reply = redis.error_reply}, copy(ARGV))
    if not ran then
        reply = {err = reply}
    end
    return reply, table.concat(transcript, ' ') .. ' => ' .. cjson.encode(reply)
end

local replies = {}
local reply, want = run(old, replies, execute)
local _, got = run(new, replies)
if got ~= want then
    return {err = 'DIFFERENT old: ' .. want .. ' new: ' .. got}
end
return reply
