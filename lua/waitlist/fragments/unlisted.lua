-- The others listen for releases, but not to the line. They share one entry, with these states:
--
--   absent --a waiter arrives and counts them--> queued --first, and there is room--> offered
--     ^                                            |                                   |   |
--     +---- gone, or they have had their share ----+                                   |   | they
--     +---- the room stays free for a grace period: they count as idle ----------------+   | come
--     +---- their time is over, or the room stays free ------------------------ using <----+
local function stateOfOthers(notes)
    return notes.placed == 0 and 'absent' or notes.ends == 0 and 'queued' or notes.came == 0 and 'offered' or 'using'
end

-- How many others are not known to be idle. The message is one that wakes no thread of Redisson.
local function countOthers(line, me)
    if not line.listeners then
        local all = tell(me.commands, me.ofLock and '2' or '0', true) or 0
        line.listeners = all > 0 and math.max(all - (tell(me.commands, '') or all), 0) or 0
        line.notes.idle = me.now < line.notes.idleUntil and math.min(line.notes.idle, line.listeners) or 0
    end
    return line.listeners - line.notes.idle
end

-- Says for how many others an arrival must make an entry: 0 for some that nobody can count, or nil.
local function othersBefore(line, me, lock)
    local notes = line.notes
    if lock.partial and me.now < notes.idleUntil then -- listeners for other values come and go
        return nil
    elseif me.want == 'r' and not me.counts then -- readers wait only while a writer holds
        if lock.free == 0 or lock.free == whole or not me.looks then
            return nil
        end
    elseif me.bare and me.now < math.max(notes.countAt, notes.openUntil) then
        return nil
    elseif me.size <= lock.free and not (me.counts or me.pauses or me.afterTurn and line.text) then
        return nil
    end
    if countOthers(line, me) > 0 then
        return countOthers(line, me)
    end
    local due = notes.unseen == 1 and me.commands ~= '' or me.pauses
    return due and me.afterTurn and me.now >= notes.idleUntil and 0
end

-- Notes that a turn begins. What the others have taken out of turn until then adds to their lead.
local function markTurn(notes, now)
    notes.lead = notes.lead + (notes.lostAt > 0 and math.max(now - notes.lostAt, 0) or 0)
    notes.mark, notes.lostAt = now, 0
end

-- From queued to offered. Returns false if they are gone, or their lead is over half of the turn.
local function offer(line, me, lock, count)
    local notes = line.notes
    markTurn(notes, me.now)
    -- Where the turns of the line run beside theirs, they keep their place for a whole round.
    local due = (math.max(count, 1) + (lock.several and #line - 1 or 0)) * math.min(me.turn, patience)
    local lead = lock.several and 0 or math.min(notes.lead, 3 * due)
    notes.ends, notes.came, notes.lead = me.now + due - lead, 0, math.max(lead - due, 0)
    return 2 * lead <= due and (count == 0 or countOthers(line, me) > 0)
end

-- The others can't be served, but a reader could: they are a writer. Returns how long it waits.
local function besideReaders(line, me, e)
    e.blocks = e.blocks > 0 and e.blocks or me.now
    local waited = math.abs(me.now - e.blocks)
    if (me.looks or waited >= patience) and countOthers(line, me) <= 0 then
        return nil
    elseif waited < patience then
        return math.min(math.max(grace, waited / 2), patience - waited)
    end
    line.notes.idle, line.notes.idleUntil = line.listeners, me.now + 5000
end

-- Moves the others' entry e on, for which so much is free. Returns for how long they keep their
-- place at least, or nil if it is over.
local function turnOfOthers(line, me, lock, e, free)
    local notes, now, count, room = line.notes, me.now, sizeOf(e.want), free >= (me.ofLock and whole or 1)
    if stateOfOthers(notes) == 'queued' then
        if not room and me.size <= lock.free then
            return besideReaders(line, me, e)
        elseif not room and me.releasedAt <= notes.mark then
            return grace
        elseif not offer(line, me, lock, count) then
            return nil
        end
    end
    if not room or me.releasedAt > notes.mark and not lock.partial then
        notes.came, notes.unseen, e.called = 1, count == 0 and 1 or 0, 0
    end
    e.called = room and e.called == 0 and now or e.called
    local left = room and (count > 0 and grace or grace / 2) - math.abs(now - e.called) or math.huge
    if stateOfOthers(notes) == 'using' then
        left = now < notes.mark and 0 or math.min(left, notes.ends - now) -- the clock can go back
    elseif left <= 0 then
        notes.idle, notes.unseen = notes.idle + count, 0
        -- This note keeps the key alive, which makes attempts dearer. One who is alone needs none.
        if count > 0 or #line > 2 or not placeOf(line, me.id) then
            notes.idleUntil = now + 15 * grace
        end
    end
    -- The waiter looks twice in a grace period: a whole hold can fit into one.
    return left > 0 and (room and math.min(left, grace / 2) or left)
end

local function removeOthers(line, me, place)
    remove(line, place)
    line.notes.placed, line.notes.ends = 0, 0
    if me.bare then -- nobody keeps such a permit for a turn, so the line gets one as a whole
        line.notes.countAt = me.now + me.turn
    end
end
