-- catchUp brings the queue deadlines up to date. It subtracts the milliseconds that advance has
-- summed in KEYS[deferred], and returns the subtracted amount. Needs
-- move_deadlines.lua and deferred.lua.
--
-- To avoid dropping a live head, catchUp never moves the head's deadline before the time "from"
-- plus the head's wait time. The full sum could be too much in two cases. The head may not have
-- extended its deadline, because the stored deadline still looked far away. Or the sum may be left
-- over from waiters that have all gone.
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
    moveDeadlines(-by)
    return by
end
