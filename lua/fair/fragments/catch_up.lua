-- catchUp applies the postponed reduction of the queue deadlines, and returns the applied amount in
-- milliseconds. Needs fair/fragments/move_deaths.lua.
--
-- The reduction is limited, so that the head keeps its full wait time after the time "from". The
-- head needs this limit because its attempts did not extend a deadline that still seemed far away.
-- The limit also keeps a reduction left over from an earlier queue from expiring a waiter at once.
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
