-- Makes the moves that grants have put off, and returns by how many ms. Needs move_deaths. The head
-- keeps its whole wait from the given time: while its time of death was too late, its asking has
-- not moved that later. So a note that has outlived its queue drops nobody at once either.
local function catchUp(from)
    local deferred = readDeferred()
    if not deferred then
        return 0
    end
    local first = tonumber(redis.call('zrange', KEYS[3], '0', '0', 'withscores')[2]) or 0
    local by = math.min(deferred.late, first - from - deferred.wait)
    redis.call('del', KEYS[deferred])
    if by <= 0 then
        return 0
    end
    moveDeaths(-by)
    return by
end
