-- The order of the entries, and whom an attempt must let go first.

-- Inserts an entry behind all entries whose number is not higher, and returns its place.
local function insert(line, e)
    local place = #line + 1
    while place > 1 and entry(line, place - 1).number > e.number do
        place = place - 1
    end
    table.insert(line, place, e)
    return place
end

local function call(line, e, now)
    if e.called == 0 and e.id ~= 'others' then
        line.calls[#line.calls + 1], e.called = '!' .. e.id, now
    end
end

-- How long the line still waits for an entry that was called. Half of its grace period was the
-- silence before the call. One that waits for holders to leave would lose all that it has gained.
local function leftToAnswer(e, now, free)
    return (free > 0 and sizeOf(e.want) > free and stall or grace / 2) + e.trip - math.abs(now - e.called)
end

-- Drops those before the waiter that were called and have not come. Where one has died, many may
-- have, so the rest is called at once.
local function dropSilent(line, me, free)
    local i, dropped = 1, false
    while line[i] ~= me.entry do
        local e = entry(line, i)
        if e.id ~= 'others' and e.called > 0 and leftToAnswer(e, me.now, free) <= 0 then
            dropped, i = remove(line, i), i - 1
        elseif dropped then
            call(line, e, me.now)
        elseif e.id ~= 'others' and me.size == whole then -- this one is in its way in any case
            return
        end
        i = i + 1
    end
end

-- Returns for how long entry e, which can't be served yet, still holds the waiter back; 0: not at
-- all. The entry blocks in rounds that double, such as 2 s, 4 s and 8 s, until a round outlasts the
-- present holds. When a round ends, the waiters that have arrived by then may pass. For permits,
-- the first round is as long as e has already waited, which shows how long permits are held.
local function leftOfRound(me, e)
    local first, arrived = math.min(e.blocks, me.now), me.now - me.age
    local began, length = first, math.max(patience, me.ofLock and 0 or math.min(first - e.number / 1000, 30000))
    while me.now >= began + length do
        began, length = began + length, 2 * length
    end
    if began > first and arrived <= began then
        return 0
    elseif me.bare then -- nothing says that there will ever be enough for it
        return math.max(math.min(began, arrived) + patience - me.now, 0)
    end
    return began + length - me.now
end

-- Returns for how long a waiter that could be served must leave it to those before it, or nil. Of
-- those that can't be served, only the round of the first one counts, so that rounds never add up.
local function heldBack(line, me, lock)
    local free, now, i, round, wait = lock.free, me.now, 1, nil, nil
    while line[i] ~= me.entry and not (wait and me.size == whole) do
        local e = entry(line, i)
        local size = sizeOf(e.want)
        if e.id == 'others' then
            local kept = wait or round or turnOfOthers(line, me, lock, e, free)
            if not kept then
                removeOthers(line, me, i)
                i = i - 1
            elseif not (me.last or round) then
                free = free - (me.ofLock and whole or math.max(size, 1) * (lock.several and 2 or 1))
                wait = wait or free < me.size and kept
            end
        elseif size > (wait and lock.free or free) then
            e.blocks = e.blocks > 0 and e.blocks or now
            round = round or leftOfRound(me, e)
            if not wait and round > 0 then
                if math.abs(now - e.seen) >= stall then
                    call(line, e, now)
                end
                wait = math.min(round, e.called > 0 and leftToAnswer(e, now, lock.free) or e.seen + stall - now)
            end
        elseif not (wait or me.last and e.trip > grace) then -- a call must not fail for a slow poller
            call(line, e, now)
            free = free - size
            wait = free < me.size and leftToAnswer(e, now, lock.free)
        end
        i = i + 1
    end
    return wait and math.max(wait, 1)
end

-- The first of the line has lost a race. If that goes on, it lets those pass who are nearer to the
-- server: they could win, and would otherwise starve with it.
local function lostRace(line, me)
    line.notes.lostAt = line.notes.lostAt > 0 and line.notes.lostAt or me.now
    for i = me.now - line.notes.lostAt > grace and #line or 0, 2, -1 do
        local e = entry(line, i)
        if e.id ~= 'others' and e.trip + 1 < me.trip then
            me.entry.number, line.moved = e.number + 1, true
            return insert(line, table.remove(line, 1))
        end
    end
end

-- What an attempt does for the line although it can't be served.
local function whileTaken(line, me, lock)
    local first, races = entry(line, 1), lock.free == 0 and not lock.partial and (me.ofLock or me.size == 1)
    if me.bare and line.notes.ends == 0 and me.releasedAt + 1 >= line.notes.mark and countOthers(line, me) > 0 then
        line.notes.openUntil = me.now + me.turn -- the others were faster, so all ask after a release
    end
    if races and first == me.entry and me.releasedAt > line.notes.mark then
        lostRace(line, me)
    elseif me.releasedAt > 0 and me.entry.text and not me.front then
        -- Those before it were silent. They may be dead, behind others that take each release.
        dropSilent(line, me, lock.free)
        local ahead = entry(line, entry(line, 1).id == 'others' and 2 or 1)
        if ahead ~= me.entry then
            call(line, ahead, me.now)
        end
    end
    if first.id == 'others' and not turnOfOthers(line, me, lock, first, lock.free) then
        removeOthers(line, me, 1)
    end
end
