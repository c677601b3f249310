-- earliestEnd returns the earliest expiry time of the given permits in the sorted set KEYS[4]. It
-- returns nil if any permit is missing, or has expired by the time "at". A negative score results
-- from an overflow in Java, and means that the permit never expires.
local function earliestEnd(ids, at)
    local earliest = math.huge
    for _, id in ipairs(ids) do
        local ends = tonumber(redis.call('zscore', KEYS[4], id)) or 0
        earliest = ends < 0 and earliest or math.min(earliest, ends)
    end
    return earliest > at and earliest or nil
end
