-- The data of a line: the sorted set KEYS[line], in order of arrival. Its channel has the same
-- name.
--
-- An entry is "<number> <id> <want> <trip> <seen> <called> <blocks>", and its score is the number:
--
--   number  when it arrived, in microseconds since the epoch; all other times are in milliseconds
--   id      the client and the kind; "others" stands for all who do not enter the line
--   want    w: the whole lock; r: to read; else so many permits; of the others, how many they are
--   trip    how long it needs to answer a call
--   seen    when it has asked last
--   called  when it was called; 0 if it has asked since
--   blocks  since when it holds somebody back although it can't be served; else 0
--
-- The member with the score 0 has the notes, in the order of noted.
local noted = {'idle', 'idleUntil', 'countAt', 'blindAt', 'unseen', 'mark', 'ends', 'came'}
local members, parsed, notes, notesText = {}, {}, {}, nil
local stale, changed = {}, {}

local function digits(n)
    return string.format('%.0f', n)
end

-- Returns false if the key is no line, which must then be left alone.
local function readLine()
    members = redis.pcall('zrange', KEYS[line], '0', '-1')
    if members.err or members[1] and not members[1]:find('^notes [%d ]+$') then
        return false
    end
    notesText = table.remove(members, 1)
    local values = {(notesText or ''):match('^notes' .. (' (%d+)'):rep(#noted))}
    for i, name in ipairs(noted) do
        notes[name] = tonumber(values[i] or '0')
    end
    return true
end

-- The entry at a place, or nil. Most attempts look at a few only, so each is parsed on demand.
local function entry(place)
    local text = members[place]
    if text and not parsed[text] then
        local number, id, want, trip, seen, called, blocks = text:match('^(%d+) (%S+) (%w+) (%d+) (%d+) (%d+) (%d+)')
        parsed[text] = {
            text = text, number = tonumber(number) or 0, id = id or '', want = want or 'w', trip = tonumber(trip) or 0,
            seen = tonumber(seen) or 0, called = tonumber(called) or 0, blocks = tonumber(blocks) or 0,
        }
    end
    return parsed[text]
end

local function placeOf(id)
    local word = ' ' .. id .. ' '
    for place = 1, #members do
        if members[place]:find(word, 1, true) then
            return place
        end
    end
    return nil
end

local function remove(place)
    local e = entry(place)
    table.remove(members, place)
    e.removed = true
    if not e.new then
        stale[#stale + 1] = e.text
    end
end

-- Writes the changes; the key lasts for life ms at least, and is deleted if that is none. It
-- returns false or raises an error if the server refuses a command. PEXPIRE is tried before
-- anything is written, so that no key is left without a TTL.
local function writeLine(life)
    if life <= 0 then
        return not notesText or redis.call('del', KEYS[line])
    end
    local ttl = digits(#members > 0 and math.max(life, redis.call('pttl', KEYS[line])) or life)
    redis.call('pexpire', KEYS[line], ttl)
    local text, added = 'notes', {}
    for _, name in ipairs(noted) do
        text = text .. ' ' .. digits(notes[name])
    end
    if text ~= notesText then
        added, stale[#stale + 1] = {'0', text}, notesText
    end
    for _, e in ipairs(changed) do
        local member = string.format('%.0f %s %s %.0f %.0f %.0f %.0f',
            e.number, e.id, e.want, e.trip, e.seen, e.called, e.blocks)
        if not e.removed and member ~= e.text then
            added[#added + 1] = digits(e.number)
            added[#added + 1] = member
            stale[#stale + 1] = not e.new and e.text or nil
        end
    end
    if #stale > 0 then
        redis.call('zrem', KEYS[line], unpack(stale))
    end
    if #added > 0 and type(redis.pcall('zadd', KEYS[line], unpack(added))) == 'table' then
        redis.call('del', KEYS[line])
        return false
    end
    redis.call('pexpire', KEYS[line], ttl)
    return true
end

-- A lock is a number of units, of which a reader needs a few, and any other holder all.
local whole, oneRead = 2 ^ 50, 2 ^ 32

-- Sends a message on the channel of the line, or with toOthers on that of the lock. Returns how
-- many clients of this server got it, or nil if the server refused it.
local function tell(commands, message, toOthers)
    local sharded, plain = 0, 0
    if commands ~= '' and commands ~= 'PUBLISH' then
        sharded = toOthers and redis.pcall('spublish', KEYS[channel], message)
            or redis.pcall('spublish', KEYS[line], message)
    end
    if commands ~= '' and commands ~= 'SPUBLISH' then
        plain = toOthers and redis.pcall('publish', KEYS[channel], message)
            or redis.pcall('publish', KEYS[line], message)
    end
    return type(sharded) == 'number' and type(plain) == 'number' and math.max(sharded, plain) or nil
end
