-- Returns the earliest end of some permits in the sorted set KEYS[4], or nil if one of them is not
-- there or is over at that time. A negative score is a lease that has overflowed in Java: no end.
local function earliestEnd(ids, at)
    local earliest = math.huge
    for _, id in ipairs(ids) do
        local ends = tonumber(redis.call('zscore', KEYS[4], id)) or 0
        earliest = ends < 0 and earliest or math.min(earliest, ends)
    end
    return earliest > at and earliest or nil
end
