-- Counts the waiters of Redlatch at the front. Their thread ids are just above 2^62.
local function countOurs(waiters)
    for i = 1, #waiters do
        if waiters[i]:sub(-20, -15) ~= ':46116' then
            return i - 1
        end
    end
    return #waiters
end

-- Follows the grant to a head with that wait and time of death. Needs move_deaths. The others'
-- times move earlier, by what the head had left of its wait. Redisson takes off the whole wait, so
-- there one that joined late with a short wait can count as dead at once.
--
-- A move costs the length of the queue. So where n waiters of Redlatch are next, one move serves
-- n / 16 grants. A time that is too late drops nobody, and the move is made long before it is the
-- turn of Java, which does not know the note.
local function advance(at, waited, died)
    local deferred, taken = readDeferred()
    local late = math.min(waited + (deferred and deferred.late or 0), died - at)
    local grants = deferred and deferred.grants or 0
    local first = grants > 0 and tonumber(redis.call('zrange', KEYS[3], '0', '0', 'withscores')[2])
    if not first then
        if deferred then -- first, so that a script that stops moves nobody twice
            redis.call('del', KEYS[deferred])
        end
        local waiters = moveDeaths(-late)
        grants = #waiters >= 32 and (deferred or not taken) and math.floor(countOurs(waiters) / 16) or 0
        if grants < 2 then
            return
        end
        first, died, late = tonumber(redis.call('zscore', KEYS[3], waiters[1])), died - late, 0
    end
    local text = string.format('%.0f %.0f %.0f', late, grants - 1, math.max(first - died, 0))
    redis.call('set', KEYS[deferred], text, 'px', string.format('%.0f', math.max(first - at, 1)))
end
