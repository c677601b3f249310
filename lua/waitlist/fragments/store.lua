-- Reads and writes the sorted set KEYS[line]; docs/contributing/wire-protocol.md has the fields.
-- A line is a table of entries by their place. An entry stays text until somebody needs it.
local noted = {
    'idle', 'idleUntil', 'countAt', 'pauseAt', 'unseen', 'mark', 'ends', 'came',
    'placed', 'lostAt', 'lead', 'openUntil',
}
local head = 64 -- so many entries are read from the front

-- A lock is a number of units, of which a reader needs a few, and any other holder all.
local whole, oneRead = 2 ^ 50, 2 ^ 32

local function digits(n)
    return string.format('%.0f', n)
end

local function entry(line, place)
    local text = line[place]
    if type(text) == 'string' then
        local number, id, want, trip, seen, called, blocks = text:match('^(%d+) (%S+) (%w+) (%d+) (%d+) (%d+) (%d+)')
        line[place] = {
            text = text, number = tonumber(number) or 0, id = id or '?', want = want or 'w', trip = tonumber(trip) or 0,
            seen = tonumber(seen) or 0, called = tonumber(called) or 0, blocks = tonumber(blocks) or 0,
        }
    end
    return line[place]
end

local function placeOf(line, id)
    local word = ' ' .. id .. ' '
    for place, e in ipairs(line) do
        if type(e) == 'table' and e.id == id or type(e) == 'string' and e:find(word, 1, true) then
            return place
        end
    end
end

local function remove(line, place)
    line.stale[#line.stale + 1], line.moved = entry(line, place).text, true
    return table.remove(line, place)
end

-- Reads the first entries, the one with a number, and the last one. Those between them matter only
-- when they have moved up. Returns nil if the key is no line, which must then be left alone.
local function readLine(first, number)
    local line = redis.pcall('zrange', KEYS[line], '0', digits(first))
    if line.err or line[1] and not line[1]:find('^notes [%d ]+$') then
        return nil
    end
    line.text, line.notes, line.stale, line.calls = line[1] and table.remove(line, 1), {}, {}, {}
    local values = {(line.text or ''):match('^notes' .. (' ?(%d*)'):rep(#noted))}
    for i, name in ipairs(noted) do
        line.notes[name] = tonumber(values[i] or '') or 0
    end
    if #line ~= first then
        line.notes.placed = placeOf(line, 'others') and 1 or 0
    elseif values[#noted] == '' then -- an older release has left out placed
        return readLine(-1)
    else
        if number > entry(line, first).number then
            line[#line + 1] = redis.pcall('zrange', KEYS[line], digits(number), digits(number), 'byscore')[1]
        end
        local last = redis.call('zrange', KEYS[line], '-1', '-1')[1]
        line[#line + 1] = last ~= entry(line, #line).text and last or nil
    end
    return line
end

-- Writes the changes; the key lasts for life ms at least, and is deleted if that is none. It
-- returns false or raises an error if the server refuses a command. PEXPIRE is tried before
-- anything is written, so that no key is left without a TTL.
local function writeLine(line, life)
    if life <= 0 then
        return not line.text or redis.call('del', KEYS[line])
    end
    local ttl, notes, added = digits(math.max(life, line[1] and redis.call('pttl', KEYS[line]) or 0)), {'notes'}, {}
    local function replace(old, new)
        if new ~= old then
            added[#added + 1], line.stale[#line.stale + 1] = new, old
        end
    end
    for i, name in ipairs(noted) do
        notes[i + 1] = line.notes[name] == 0 and '0' or digits(line.notes[name])
    end
    replace(line.text, table.concat(notes, ' '))
    for _, e in ipairs(line) do
        if type(e) == 'table' then
            replace(e.text, string.format('%.0f %s %s %.0f %.0f %.0f %.0f',
                e.number, e.id, e.want, e.trip, e.seen, e.called, e.blocks))
        end
    end
    redis.call('pexpire', KEYS[line], ttl)
    for _, text in ipairs(line.stale) do
        redis.call('zrem', KEYS[line], text)
    end
    for _, text in ipairs(added) do
        if type(redis.pcall('zadd', KEYS[line], text:match('^%d+') or '0', text)) == 'table' then
            redis.call('del', KEYS[line])
            return false
        end
    end
    return redis.call('pexpire', KEYS[line], ttl)
end
