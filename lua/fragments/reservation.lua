-- A reservation sets permits aside for the oldest waiter that needs several permits, so that
-- smaller requests cannot starve that waiter. Its value is
-- "<start of the wait> <permits> <waiter id>". A reservation of 0 permits only keeps the waiter's
-- priority: other waiters may take permits, but a newer waiter cannot replace the reservation.
--
-- readReservation tells the waiter "id" how many permits it must leave for an older waiter. "note"
-- is the stored reservation, "at" is the current time, and "age" is how many ms this waiter has
-- waited. The first result is the number of permits, or nil if no older waiter has the reservation,
-- or if age is negative. The second result is true if the reservation is this waiter's own.
local function readReservation(note, at, id, age)
    local since, permits, by = (note or ''):match('^(%d+) (%d+) (.+)$')
    if not by or by == id or age < 0 or tonumber(since) > at - age then
        return nil, by == id
    end
    return tonumber(permits), false
end

-- newReservation formats the reservation of a waiter that has waited for "age" ms at the time "at".
local function newReservation(at, id, age, permits)
    return string.format('%.0f %.0f ', at - age, permits) .. id
end
