-- Removes waiters from a fair queue. queue is the whole list, and waits has the wait in ms of each
-- owner that leaves. Sets left to the number of removed waiters, and head to the waiter to wake.
local note = queue[1] and waits[queue[1]] and readNote()
local noted = note and note.head == queue[1] and note.death == tonumber(redis.call('zscore', KEYS[3], queue[1]))

redis.call('zrem', KEYS[3], '') -- as in dropHead
catchUp(now) -- those who would have done it may be leaving
local left, sooner, gone, headLeft = 0, 0, {}, false
local before = now -- when the waiter before is dead
for i, waiter in ipairs(queue) do
    local death = tonumber(redis.call('zscore', KEYS[3], waiter))
    if waits[waiter] then
        redis.call('lrem', KEYS[2], '1', waiter)
        redis.call('zrem', KEYS[3], waiter)
        headLeft = headLeft or i == 1
        if not gone[waiter] then
            local had = death and math.max(0, math.min(waits[waiter], death - before)) or waits[waiter]
            left, sooner, gone[waiter] = left + 1, sooner + had, true
        end
    elseif sooner > 0 and death then
        redis.call('zincrby', KEYS[3], string.format('%.0f', -sooner), waiter)
    end
    before = death or before
end
for waiter in pairs(waits) do -- one can have a time without a place
    redis.call('zrem', KEYS[3], waiter)
end
local head = headLeft and redis.call('exists', KEYS[1]) == 0 and redis.call('lindex', KEYS[2], '0')
local death = noted and head and tonumber(redis.call('zscore', KEYS[3], head))
if death and death > now then -- the lock is free for as long as before, so dead processes don't add up
    writeNote({since = note.since, looked = now, called = 0, death = death, head = head}, now)
elseif note then
    redis.call('del', KEYS[5])
end
