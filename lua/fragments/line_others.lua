-- The place of the others in the line. Needs line_terms.

-- The others are those who listen for releases, but not to the line. The message is one that wakes
-- no thread of Redisson.
local counted
local function countOthers()
    if not counted then
        local all = tell(commands, ofLock and '2' or '0', true) or 0
        counted = all > 0 and math.max(all - (tell(commands, '') or all), 0) or 0
        notes.idle = now < notes.idleUntil and math.min(notes.idle, counted) or 0
    end
    return counted - notes.idle
end

-- Says for how many others an arrival must make an entry: 0 for some that nobody can count, or nil.
local function othersBefore(free)
    if me.want == 'r' and not me.counts then -- readers wait only while a writer holds
        if free == 0 or free == whole or not me.looks then
            return nil
        end
    elseif me.bare and now < notes.countAt then
        return nil
    elseif me.size <= free and not (me.counts or me.blind or me.afterTurn and notesText) then
        return nil
    end
    if countOthers() > 0 then
        return countOthers()
    end
    local due = notes.unseen == 1 and commands ~= '' or me.blind and now >= notes.blindAt
    if due and me.afterTurn and now >= notes.idleUntil then
        notes.blindAt = now + blindEvery
        return 0
    end
    return nil
end

-- The others can't be served, but a reader could: they are a writer. Returns how long it waits.
local function besideReaders(e)
    update(e, 'blocks', e.blocks > 0 and e.blocks or now)
    local waited = math.abs(now - e.blocks)
    if now >= notes.countAt or waited >= patience then
        notes.countAt = now + grace
        if countOthers() <= 0 then
            return nil
        end
    end
    if waited >= patience then
        notes.idle, notes.idleUntil = counted, now + longestIdle
        return nil
    end
    return math.min(math.max(grace, waited / 2), patience - waited)
end

-- Follows the turn of the others. room says that there is something for them to take. Returns for
-- how long they keep their place at least, or nil if it is over.
local function turnOfOthers(e, room, servable)
    local count = tonumber(e.want)
    -- mark is when they got their place, somebody in the line the lock, or they their turn. Only a
    -- later release says something about them.
    local released = me.released and now - me.trip - me.ago > notes.mark
    if notes.ends == 0 and (room or released and not servable) then
        if count > 0 and countOthers() <= 0 then
            return nil
        end
        notes.mark, notes.came, released = now, 0, false
        -- Where the turns of the line run beside theirs, they keep their place for a whole round.
        notes.ends = now + (math.max(count, 1) + (me.beside and #members - 1 or 0)) * math.min(me.turn, patience)
        update(e, 'blocks', 0)
    end
    if notes.ends == 0 then
        return not servable and grace or besideReaders(e)
    end
    if released or not room then
        notes.came = 1
        update(e, 'called', 0)
    end
    if notes.came == 1 and (now >= notes.ends or now < notes.mark) then
        notes.unseen = count == 0 and 1 or 0
        return nil
    end
    if not room then
        return notes.ends - now
    end
    update(e, 'called', e.called > 0 and e.called or now)
    local left = leftToAnswer(e, count > 0 and grace or grace / 2)
    if left > 0 then
        return notes.came == 1 and math.min(left, notes.ends - now) or left
    end
    if notes.came == 0 then
        notes.idle, notes.unseen = notes.idle + count, 0
        -- This note keeps the line alive, which makes each attempt dearer. A waiter that has paused
        -- for nobody, and has held nobody up, needs none: it knows when its next pause is due.
        if count > 0 or #members > 2 or not placeOf(me.id) then
            notes.idleUntil = now + idlePrice * grace
        end
    end
    return nil
end

local function removeOthers(place)
    remove(place)
    notes.ends, moved = 0, true
    if me.bare then -- nobody keeps such a permit for a turn, so the line gets one as a whole
        notes.countAt = now + me.turn
    end
end
