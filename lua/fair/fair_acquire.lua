-- Takes a fair lock for an owner that holds nothing of it yet, or gives it a place in the queue.
--
-- KEYS[1]  lock      hash of the lock
-- KEYS[2]  queue     list of the owners that wait, the next one first
-- KEYS[3]  timeouts  sorted set of the same owners, by the time in ms when each is dead
-- KEYS[4]  latch     set when this request was settled: then it must not take effect any more
-- KEYS[5]  note      since when the free lock has waited for its head
-- KEYS[6]  deferred  the moves of the times of death that grants have put off
-- ARGV[1]  lease     milliseconds until the lock expires by itself
-- ARGV[2]  owner     field of the owner
-- ARGV[3]  wait      milliseconds for which a waiter counts as alive
-- ARGV[4]  enqueue   1 to join the queue, 0 to ask only
-- ARGV[5]  strict    1 to refuse a lock of another kind, 0 to wait for it as Redisson does
-- reply    list      taken: the owner's count is 1; the list has the next waiter, if there is one
-- reply    integer   not taken: milliseconds until it is worth asking again without a message; -1 when not known, -2 when the lock expired meanwhile (in miniredis alone)
-- reply    string    not taken: the free lock has waited for this head for long; see fair_look
-- reply    error     WRONGTYPE and what the hash is instead; nothing was changed
--
-- While the lock is free, the head of the queue takes it in a moment, and that moves the times of
-- death. So nobody is sent away for more than a second then. A waiter behind a dead head is told to
-- come back when that one is dropped.

--- @include fragments/expire.lua
if redis.call('exists', KEYS[1], KEYS[2], KEYS[3], KEYS[4]) == 0 then -- free, and nobody waits
    redis.call('hset', KEYS[1], ARGV[2], '1')
    return expire(ARGV[1]) or {}
end

--- @include fair/fragments/note.lua
--- @include fair/fragments/live_head.lua
--- @include fair/fragments/move_deaths.lua
--- @include fragments/now.lua
local lease, owner, wait = ARGV[1], ARGV[2], tonumber(ARGV[3])
local enqueue, strict = ARGV[4] == '1', ARGV[5] == '1'

-- Repairs a queue in which not every waiter has one place and one time of death, as a crash, an
-- eviction or an old Redisson can leave it. A waiter without a time gets the given one. Second
-- places go, and times without a place. If the keys have anything but owners, they are somebody's
-- data: then it changes nothing, and returns false.
local function repair(death)
    local queue, timed = redis.call('lrange', KEYS[2], '0', '-1'), redis.call('zrange', KEYS[3], '0', '-1')
    for _, list in ipairs({queue, timed}) do
        for _, waiter in ipairs(list) do
            if not waiter:find('^%x+%-[%x-]+:%-?%d+$') then
                return false
            end
        end
    end
    local placed = {}
    for _, waiter in ipairs(queue) do
        if placed[waiter] then
            redis.call('lrem', KEYS[2], '-1', waiter)
        elseif not redis.call('zscore', KEYS[3], waiter) then
            redis.call('zadd', KEYS[3], string.format('%.0f', death), waiter)
        end
        placed[waiter] = true
    end
    for _, waiter in ipairs(timed) do
        if not placed[waiter] then
            redis.call('zrem', KEYS[3], waiter)
        end
    end
    return true
end

-- Says whether there are as many places as times of death. The documented ACL rule has neither LLEN
-- nor ZCARD, and to read both keys whole would cost each waiter the length of the queue. So this
-- looks for the end of the queue, and compares the last few.
local function sameLength(head)
    if not head then
        return #redis.call('zrange', KEYS[3], '0', '0') == 0
    end
    local low, high = 0, 4 -- the queue has a place low, and no place high
    while redis.call('lindex', KEYS[2], string.format('%d', high)) do
        low, high = high, 4 * high
    end
    while high - low > 4 do
        local middle = math.floor((low + high) / 2)
        if redis.call('lindex', KEYS[2], string.format('%d', middle)) then
            low = middle
        else
            high = middle
        end
    end
    local from, to = string.format('%d', low), string.format('%d', high)
    return #redis.call('lrange', KEYS[2], from, to) == #redis.call('zrange', KEYS[3], from, to)
end

local fields = redis.call('hlen', KEYS[1])
if fields > 0 then
    --- @include fragments/of_lock.lua
    --- @include fragments/kind.lua
    --- @include fragments/refuse.lua
    if strict and fields > 1 or not isLock(fields, true) then
        return refuse(kind(fields))
    end
end
local ttl = fields > 0 and redis.call('pttl', KEYS[1]) or 0

-- A waiter that is alive asks again when the lock's TTL is over, at the latest. So one without a
-- time of death gets a few seconds more than that, and not a whole wait.
local head, death = liveHead(now)
if head and not death or not sameLength(head) then
    if not repair(now + math.max(ttl, 0) + math.min(wait, 5000)) then
        return redis.error_reply('WRONGTYPE the keys of the fair queue have other data than waiters')
    end
    head, death = liveHead(now)
end

local note, foreign
if head then
    note, foreign = readNote()
elseif readDeferred() then -- it is of an earlier queue
    redis.call('del', KEYS[6])
end

local blocked = redis.call('exists', KEYS[4]) == 1
local free = fields == 0 and (not head or head == owner)
if not blocked and (free or redis.call('hexists', KEYS[1], owner) == 1) then
    redis.call('hset', KEYS[1], owner, '1')
    local refusal = expire(lease)
    if refusal then
        return refusal
    end
    -- The lock goes first: if the script stops here, the same request finds its hold, and leaves
    -- the queue then.
    if head == owner then
        dropHead(owner)
    end
    if free and death then
        --- @include fair/fragments/advance.lua
        advance(now, wait, death)
    end
    if note then
        redis.call('del', KEYS[5])
    end
    return redis.call('lrange', KEYS[2], '0', '0')
end

if enqueue and not blocked and not redis.call('zscore', KEYS[3], owner) then
    local last = redis.call('lindex', KEYS[2], '-1')
    local before = last and tonumber(redis.call('zscore', KEYS[3], last)) or now + ttl
    before = math.max(before, now) -- the last one may be dead
    redis.call('rpush', KEYS[2], owner)
    local timed = redis.pcall('zadd', KEYS[3], string.format('%.0f', before + wait), owner)
    if type(timed) == 'table' and timed.err then -- without a time of death, the place would never end
        redis.call('lrem', KEYS[2], '-1', owner)
        return timed
    end
    head = head or owner
end

-- A holder can keep the lock for longer than a waiter counts as alive. But the head is alive, since
-- it asks. So all times of death move later when half of its wait is over: it has a full one again.
if enqueue and head == owner and death and death - now < wait / 2 then
    moveDeaths(now + wait - death)
end

local behind = head and head ~= owner
if fields > 0 and note then
    redis.call('del', KEYS[5])
elseif fields == 0 and behind and death - now > 1000 and not foreign then
    if not note or note.head ~= head or note.death ~= death then
        writeNote({since = now, looked = now, called = 0, death = death, head = head}, now)
    elseif math.abs(now - note.looked) >= 900 then -- one caller a second looks, of all processes
        --- @include fair/fragments/catch_up.lua
        note.looked, note.death = now, death - catchUp(note.since)
        writeNote(note, now)
        return head
    end
end
if fields == 0 then
    return behind and math.min(death - now, 1000) or -1
end
if behind and (ttl < 0 or death - now < ttl) then
    return death - now
end
return ttl
