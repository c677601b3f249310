-- An attempt in the line, and its message to the other waiters. Needs line_order, and
-- attempt, the script that takes what the waiter wants.

-- Says who must ask now (!), who after the next release (+), and who if that one does not (?).
-- Returns these words, what is left for the rest, and how soon it will be known whether it is
-- taken.
local function nextOnes(free, own)
    local words, fronts, soon, stopped = {}, 0, nil, false
    for i = 1, #members do
        local e = entry(i)
        local size = sizeOf(e.want)
        if e.id == 'others' then
            if free >= (ofLock and whole or 1) and not stopped then
                free, soon = ofLock and 0 or math.max(free - math.max(size, 1), 0), soon or 1.5 * grace
            else
                stopped = true
            end
        else
            fronts = fronts + (ofLock and size or whole)
            if fronts <= whole then
                words[#words + 1] = '+' .. e.id
            elseif not words.deputy then
                words[#words + 1], words.deputy = '?' .. e.id, true
            end
            if size <= free and not stopped then
                free, soon = free - size, soon or grace / 2 + e.trip
                if e ~= own then
                    call(e)
                end
            elseif not (me.bare and heldFor(e, now) == 0) then
                stopped = true
            end
            if stopped and words.deputy then
                break
            end
        end
    end
    return table.concat(words, ' '), free, soon
end

-- Writes the line, and tells those in it what has changed. Returns what nextOnes says of the
-- waiter, or nil if the server has refused.
local function finish(free, ttl, own, front)
    if #members == 1 and entry(1).id == 'others' and not me.guest then
        removeOthers(1)
    end
    local words, spare, soon = nextOnes(free, own)
    local life = math.max(notes.idleUntil, notes.countAt) - now
    if #members > 0 then
        life = math.max(life, own and me.life or 2 * grace)
    elseif notes.unseen == 1 then
        life = math.max(life, blindEvery)
    end
    local ran, written = pcall(writeLine, life)
    if not (ran and written) then
        return nil
    end
    if #calls > 0 or (front or moved) and #members > (own and 1 or 0) then
        local first = entry(1) and entry(entry(1).id == 'others' and 2 or 1)
        local state = string.format('%s %.0f %.0f %.0f ', me.id, spare, soon or ttl, first and first.number or 0)
        tell(commands, state .. words .. ' ' .. table.concat(calls, ' '))
    end
    return (' ' .. words .. ' '):match(' ([+?])' .. me.id:gsub('%p', '%%%0') .. ' ') or ''
end

-- Makes an attempt unless the line holds it back. probe returns how many units are free, and in how
-- many ms more will be at the latest, or -1; and, for a lock, a holder. granted knows a reply of
-- attempt that is a grant.
local function inLine(probe, granted)
    if not readLine() then
        return attempt()
    end
    local free, ttl, holder = probe()
    local place = not me.guest and placeOf(me.id)
    -- While its own client has a turn, a waiter gets a hand-off or enters after the release. The
    -- thread of a ticket is negative.
    if not place and holder and holder:match('^([^:]*):%d') == me.id:match('^[^:]*') then
        return attempt()
    end
    if place and me.afterTurn and ofLock then -- after its turn, a process goes to the end
        remove(place)
        place, me.number, moved = nil, 0, true
    end
    local own = place and entry(place)
    local number = own and own.number or me.number > 0 and math.min(me.number, micros)
    if not number then
        -- Processes take turns at a lock. Permits go by the age of the calls.
        local last = #members > 0 and entry(#members).number or 0
        number = ofLock and math.max(micros, last + 2) or micros - 1000 * me.age
        local others = not placeOf('others') and othersBefore(free)
        if others then
            insert(placeFor(number), number - 1, 'others', digits(others))
            notes.ends, notes.mark = 0, now
        end
    end
    place = place or placeFor(number)
    local front = own and (place == 1 or place == 2 and entry(1).id == 'others' or me.want == 'r')
    local wait
    if me.size <= free then
        wait = not (me.bare and me.last) and heldBack(place, free)
    else
        whileTaken(place, free, me.released and own and not front)
    end
    local reply
    if not wait then
        reply = attempt()
        if type(reply) == 'table' and reply.err then
            return reply
        end
        if granted(reply) then
            if own then
                remove(placeOf(me.id))
                calls[#calls + 1] = me.want == 'r' and '!' .. me.id or nil -- the readers of a process share it
            end
            if notesText or #members > 0 then
                notes.mark, moved = notes.ends == 0 and now or notes.mark, true
                pcall(function() -- nothing may fail a grant
                    local left, ends = probe()
                    finish(left, ends)
                end)
            end
            return reply
        end
        -- Permits can look free and be refused: an older release has reserved them, or their lease
        -- has ended by one clock only. Those who wait would call each other without a pause.
        if not ofLock and me.size <= free then
            free, ttl = 0, reply[3] or -1
        end
    end
    if not own and not me.guest and #members < longestLine then
        own = insert(placeFor(number), number, me.id, me.want)
    end
    if own then
        update(own, 'trip', me.trip)
        update(own, 'seen', now)
        update(own, 'called', 0)
    end
    local role = finish(free, ttl, own, front)
    if not role and wait then -- a line that can't be written can't drop anybody either
        return attempt()
    end
    return {'line', digits(number), role or '+', math.ceil(wait or 0), reply}
end
