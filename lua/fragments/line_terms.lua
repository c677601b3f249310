-- The numbers of the line, and who asks. Needs line_entries, and terms: the waiter's argument, see
-- LineTerms. docs/how-it-works.md explains the line.
--
-- grace is how long a free lock waits for those whose turn it is. patience is how long an entry
-- that can't be served first holds back those behind it: they may hold what it waits for. Listeners
-- that did not come count as idle for idlePrice times as long as was waited for them.
local grace, patience, idlePrice = 30, 2000, 15
local longestLine, longestIdle, longestFirstRound, blindEvery = 1000, 5000, 30000, 1000

-- The place behind all who arrived until then.
local function placeFor(number)
    local place = #members + 1
    while place > 1 and entry(place - 1).number > number do
        place = place - 1
    end
    return place
end

local function update(e, field, value)
    if e[field] ~= value then
        e[field] = value
        if not e.changed then
            e.changed, changed[#changed + 1] = true, e
        end
    end
end

local function insert(place, number, id, want)
    local e = {text = ' ' .. id .. ' ', new = true, id = id, want = want, trip = 0, seen = 0, called = 0, blocks = 0}
    parsed[e.text] = e
    table.insert(members, place, e.text)
    update(e, 'number', number)
    return e
end

local function sizeOf(want)
    return want == 'w' and whole or want == 'r' and oneRead or tonumber(want) or whole
end

local time = redis.call('time')
local micros = time[1] * 1000000 + time[2]
local now = math.floor(micros / 1000)

local me, flags, commands = {}
flags, me.id, me.want, me.number, me.age, me.trip, me.turn, me.life, me.ago, commands =
    terms:match('^%d(%a*) (%S+) (%w+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+) (.*)$')
for _, name in ipairs({'number', 'age', 'trip', 'turn', 'life', 'ago'}) do
    me[name] = tonumber(me[name])
end
local letters = {
    guest = 'g', last = 'l', released = 'r', afterTurn = 't', counts = 'c', blind = 'b', bare = 's', looks = 'w',
}
for name, letter in pairs(letters) do
    me[name] = flags:find(letter, 1, true) ~= nil
end
me.size, me.arrived = sizeOf(me.want), now - me.age
local ofLock = me.size >= oneRead
local calls, moved = {}, false

local function call(e)
    if e.called == 0 and commands ~= '' then
        calls[#calls + 1] = '!' .. e.id
    end
    update(e, 'called', e.called > 0 and e.called or now)
end

-- How long the line still waits for an entry that was called. The first half of its grace period
-- was the silence before the call. The server's clock can go back.
local function leftToAnswer(e, within)
    return (within or grace / 2 + e.trip) - math.abs(now - e.called)
end
