-- Takes a waiter that gives up out of the line, and calls those who are first then.
--
-- KEYS[1]  line     sorted set of the waiters, and their channel
-- ARGV[1]  id       of the entry
-- ARGV[2]  publish  PUBLISH, SPUBLISH, or both with a space between; empty to tell nobody
-- ARGV[3]  number   of the entry; with 0 the whole line is searched
-- reply    0        done
--
-- It also calls the id itself: the same client can have entered again meanwhile.

--- @include waitlist/fragments/store.lua
-- Sends a message on the channel of the line, or with toOthers on that of the lock. Returns how
-- many clients of this server got it, or nil if the server refused it.
local function tell(commands, message, toOthers)
    local sharded, plain = 0, 0
    if commands ~= '' and commands ~= 'PUBLISH' then
        sharded = toOthers and redis.pcall('spublish', KEYS[line], message)
            or redis.pcall('spublish', KEYS[line], message)
    end
    if commands ~= '' and commands ~= 'SPUBLISH' then
        plain = toOthers and redis.pcall('publish', KEYS[line], message)
            or redis.pcall('publish', KEYS[line], message)
    end
    return type(sharded) == 'number' and type(plain) == 'number' and math.max(sharded, plain) or nil
end

local line = readLine(ARGV[3] == '0' and -1 or head, tonumber(ARGV[3]))
local place = line and placeOf(line, ARGV[1])
if not place then
    return 0
end
remove(line, place)
local calls, sum = {'!' .. ARGV[1]}, 0
for i = 1, #line do
    local e = entry(line, i)
    if e.id ~= 'others' then
        sum = sum + (e.want == 'r' and oneRead or whole)
        if sum > whole then
            break
        end
        calls[#calls + 1] = i >= place and '!' .. e.id or nil
    end
end
writeLine(line, sum > 0 and math.max(redis.call('pttl', KEYS[1]), 1) or 0)
tell(ARGV[2], '- 0 0 0 ' .. table.concat(calls, ' '))
return 0
