-- Whom an attempt must let go first. Needs line_others.

-- For how long an entry that can't be served still holds back one that has arrived then; 0: not at
-- all. Its rounds double until one outlasts the holds, and each end lets pass who waits by then.
-- How long it has waited for permits shows how long these are held, so that is its first round.
local function heldFor(e, arrived)
    local began = e.blocks > 0 and math.min(e.blocks, now) or now
    local waited = ofLock and 0 or math.min(began - math.floor(e.number / 1000), longestFirstRound)
    local first, length = began, math.max(patience, waited)
    while now >= began + length do
        began, length = began + length, 2 * length
    end
    if began > first and arrived <= began then
        return 0
    end
    if me.bare then -- nothing says that there will ever be enough for it
        return math.max(math.min(began, arrived) + patience - now, 0)
    end
    return began + length - now
end

-- Drops the entries before a place that were called and have not come. Returns the new place.
local function dropSilent(place)
    for i = place - 1, 1, -1 do
        local e = entry(i)
        if e.id ~= 'others' and e.called > 0 and leftToAnswer(e) <= 0 then
            remove(i)
            place, moved = place - 1, true
        end
    end
    return place
end

-- Returns for how long a waiter that could be served must leave it to those before it, or nil.
local function heldBack(place, free)
    local first = entry(1)
    local before = place
    if first and first.called > 0 and leftToAnswer(first) <= 0 or me.size < whole then
        place = dropSilent(place)
    end
    -- Where one has died, many may have. So all of them are called at once.
    local everybody, wait, i = place < before, nil, 1
    while i < place do
        local e = entry(i)
        local size = sizeOf(e.want)
        if e.id == 'others' then
            size = ofLock and whole or math.max(size, 1)
            local kept = wait or turnOfOthers(e, free >= (ofLock and whole or 1), true)
            if not kept then
                removeOthers(i)
                i, place = i - 1, place - 1
            elseif not me.last then
                free, wait = free - size, free - size < me.size and kept or nil
            end
        elseif size <= free and not wait then
            call(e)
            free = free - size
            wait = free < me.size and leftToAnswer(e) or nil
        elseif heldFor(e, me.arrived) > 0 then
            if not wait then
                update(e, 'blocks', e.blocks > 0 and e.blocks or now)
                -- One that lives is called less and less often.
                local due = e.seen + math.min(math.max(grace, e.seen - e.blocks), patience / 2)
                if now >= due then
                    call(e)
                end
                wait = math.min(heldFor(e, me.arrived), e.called > 0 and leftToAnswer(e) or due - now)
            end
        end
        if everybody and e.id ~= 'others' then
            call(e)
        elseif wait and not everybody then
            break
        end
        i = i + 1
    end
    return wait and math.max(wait, 1)
end

-- What an attempt does for the line although it can't be served. unanswered says that it has heard
-- a release, and nothing of those before it: they may be dead, behind others that take each
-- release.
local function whileTaken(place, free, unanswered)
    if me.bare and me.released and notes.ends == 0 then -- the others were faster, and need no place
        notes.countAt = now + me.turn
    end
    if unanswered then
        local left = dropSilent(place)
        for i = 1, left - 1 do
            if entry(i).id ~= 'others' then
                call(entry(i))
                if left == place then
                    break
                end
            end
        end
        place = left
    end
    if place > 1 and entry(1).id == 'others' and not turnOfOthers(entry(1), free >= (ofLock and whole or 1), false) then
        removeOthers(1)
    end
end
