-- An attempt in the line: enter, decide, record.

local function newEntry(number, id, want)
    return {number = number, id = id, want = want, trip = 0, seen = 0, called = 0, blocks = 0}
end

-- Gives the waiter its entry; that of a guest is never written. An arrival also enters the others.
local function enter(line, me, lock, place)
    line.notes.mark = line.text and line.notes.mark or me.now -- earlier releases say nothing
    if place and me.afterTurn and me.ofLock then -- after its turn, a process goes to the end
        remove(line, place)
        me.number = 0
    elseif place then
        me.entry, me.front = entry(line, place), place == 1 or place == 2 and entry(line, 1).id == 'others'
        return
    elseif me.commands == '' then -- the lock stays free until its next poll, so only one at a time
        me.number, me.guest = 0, me.guest or line[1] or me.now < line.notes.pauseAt
    end
    me.guest = me.guest or #line >= head and redis.call('zrange', KEYS[line], '1000', '1000')[1]
    local number = math.min(me.number, me.micros)
    if number == 0 then -- processes take turns at a lock; permits go by the age of the calls
        local last = line[1] and entry(line, #line).number or 0
        number = me.ofLock and math.max(me.micros, last + 2) or me.micros - 1000 * me.age
        local others = stateOfOthers(line.notes) == 'absent' and othersBefore(line, me, lock)
        if others then
            insert(line, newEntry(number - 1, 'others', digits(others)))
            line.notes.placed, line.notes.ends = 1, 0
        end
    end
    me.entry = newEntry(number, me.id, me.want)
    insert(line, me.entry)
end

-- Returns for how many ms the waiter is held back, or nothing if it may make its attempt.
local function decide(line, me, lock)
    if me.size > lock.free then
        whileTaken(line, me, lock)
    elseif not (lock.taken or me.bare and me.last) then
        dropSilent(line, me, lock.free)
        return heldBack(line, me, lock)
    end
end

-- Calls who can be served. Returns who asks after the next release (+) and who if that one does not
-- (?), the waiter's own role, what is left for the rest, and how soon that may change.
local function nextOnes(line, me, free)
    local words, own, fronts, soon, stopped = {}, '', 0, nil, false
    for i = 1, #line do
        local e = entry(line, i)
        local size = sizeOf(e.want)
        if e.id == 'others' then
            size = me.ofLock and whole or math.max(math.min(size, free), 1)
        elseif fronts <= whole then
            fronts = fronts + ((me.ofLock or me.now < line.notes.openUntil) and size or whole)
            local role = fronts <= whole and '+' or '?'
            words[#words + 1], own = role .. e.id, e.id == me.id and role or own
        end
        if size <= free and not stopped then
            free, soon = free - size, soon or e.id == 'others' and 1.5 * grace or grace / 2 + e.trip
            if e ~= me.entry then
                call(line, e, me.now)
            end
        else
            stopped = true
        end
        if stopped and fronts > whole then
            break
        end
    end
    return table.concat(words, ' '), own, free, soon
end

-- Writes the line, and tells those in it what has changed. Returns the waiter's role, or nil.
local function record(line, me, lock, served)
    local notes, own, stays = line.notes, me.entry, not (served or me.guest)
    -- All readers of a process share one entry, and each of them reads each message.
    local news = me.front
    if me.want == 'r' then
        news = own.called > 0 or own.text and me.releasedAt + me.trip > own.seen
        line.calls[#line.calls + 1] = served and own.text and '!' .. me.id or nil
    end
    news = news or line.moved or served and (own.text or me.want ~= 'r')
    if served and notes.ends == 0 then
        markTurn(notes, me.now)
    end
    if served and me.commands == '' and own.called > 0 then -- so pollers leave it idle for a fifth at most
        notes.pauseAt = me.now + 4 * math.min(me.now - own.called, patience)
    end
    own.trip, own.seen, own.called = me.trip, me.now, 0
    for place = #line, 1, -1 do
        if line[place] == own and not stays then
            remove(line, place)
        end
    end
    if #line == 1 and entry(line, 1).id == 'others' and not me.guest then
        removeOthers(line, me, 1)
    end
    local words, role, spare, soon = nextOnes(line, me, lock.free)
    local life = stays and me.life or math.max((line[1] or notes.lead > 0) and 2 * grace or 0, notes.unseen * 1000)
    local kept = math.max(notes.idleUntil, notes.countAt, notes.openUntil, me.commands == '' and notes.pauseAt or 0)
    if not writeLine(line, math.max(life, kept - me.now)) then
        return nil
    end
    if line.calls[1] or news and #line > (stays and 1 or 0) then
        local first = line[1] and entry(line, entry(line, 1).id == 'others' and 2 or 1)
        local state = string.format('%s %.0f %.0f %.0f ', me.id, spare, soon or lock.ttl, first and first.number or 0)
        tell(me.commands, state .. words .. ' ' .. table.concat(line.calls, ' '))
    end
    return role
end

-- Runs attempt unless the line holds it back. granted knows a reply that is a grant. probe(me) says
-- how many units are free, and as ttl in how many ms more will be, or -1. It can add: holder;
-- several, if more than one can hold; partial, if releases and listeners may concern other values;
-- taken, if an earlier request of this call was granted.
local function inLine(terms, attempt, granted, probe)
    local me = readTerms(terms)
    local line = me and readLine(head, me.number)
    if not line then
        return attempt()
    end
    local lock, place = probe(me), not me.guest and placeOf(line, me.id)
    -- While its own client has a turn, a waiter gets a hand-off or enters after the release. The
    -- thread of a ticket is negative.
    if not place and lock.holder and lock.holder:match('^([^:]*):%d') == me.id:match('^[^:]*') then
        return attempt()
    end
    enter(line, me, lock, place)
    local wait, reply = decide(line, me, lock), nil
    if not wait then
        reply = attempt()
        if type(reply) == 'table' and reply.err then
            return reply
        elseif granted(reply) then
            pcall(function() -- nothing may fail a grant
                return (line.text or line[2]) and record(line, me, probe(me), true)
            end)
            return reply
        elseif not me.ofLock and me.size <= lock.free then
            -- An older release has reserved the permits, or their lease is over by one clock only.
            -- Those who wait would call each other without a pause.
            lock = {free = 0, ttl = reply[3] or -1}
        end
    end
    local ran, role = pcall(record, line, me, lock)
    if wait and not (ran and role) then -- a line that can't be written can't drop anybody either
        return attempt()
    end
    return {'line', digits(me.entry.number), ran and role or '+', math.ceil(wait or 0), reply}
end
