-- The times of the line in ms, and who asks. docs/contributing/internals.md has the rules.
local grace = 30 -- a free lock waits so long for those whose turn it is
local stall = 500 -- a waiter that can't be served is called after so long, and has as long to answer
local patience = 2000 -- the first round in which such a waiter holds back those behind it

local function sizeOf(want)
    return want == 'r' and oneRead or tonumber(want) or whole
end

-- Returns the waiter that LineTerms describe, with the server's time; nil if TIME is refused.
local function readTerms(terms)
    local time = redis.pcall('time')
    if type(time) ~= 'table' or not time[2] then
        return nil
    end
    local flags, id, want, number, age, trip, turn, life, ago, commands =
        terms:match('^%d(%a*) (%S+) (%w+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+) (.*)$')
    local micros = time[1] * 1000000 + time[2]
    local now = math.floor(micros / 1000)
    return {
        micros = micros, now = now, id = id, want = want, size = sizeOf(want), ofLock = sizeOf(want) >= oneRead,
        number = tonumber(number), age = tonumber(age), trip = tonumber(trip), turn = tonumber(turn),
        life = tonumber(life), commands = commands, releasedAt = flags:find('r') and now - trip - ago or 0,
        guest = flags:find('g'), last = flags:find('l'), afterTurn = flags:find('t'), counts = flags:find('c'),
        pauses = flags:find('b'), bare = flags:find('s'), looks = flags:find('w'),
    }
end
