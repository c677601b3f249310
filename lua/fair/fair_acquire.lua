-- Grants a fair lock to an owner without holds, or adds the owner to the fair queue.
--
-- KEYS[1]  lock      hash of the lock
-- KEYS[2]  queue     fair queue: list of the waiting owners; the first is the head
-- KEYS[3]  timeouts  sorted set of queue deadlines: when each waiter counts as dead, in ms since the epoch
-- KEYS[4]  latch     tombstone: if it exists, this request must neither take the lock nor join the queue
-- KEYS[5]  note      head record: stores since when the free lock has waited for the head of the queue
-- KEYS[6]  deferred  stores a postponed reduction of all queue deadlines; see fair/fragments/advance.lua
-- ARGV[1]  lease     milliseconds until the lock expires
-- ARGV[2]  owner     the owner's field in the hash
-- ARGV[3]  wait      wait time in milliseconds; a new waiter's deadline is this long after the last waiter's
-- ARGV[4]  enqueue   1: join the fair queue after a refusal; 0: do not join
-- ARGV[5]  strict    1: fail if the hash is another kind of lock; 0: wait for that lock, as Redisson does
-- reply    list      grant, with hold count 1; the list contains the next waiter, or is empty
-- reply    integer   refusal: ms until the next attempt; -1: unknown; -2: the lock just expired (miniredis only)
-- reply    string    refusal: this head of the queue has not taken the free lock; check it with fair_look
-- reply    error     WRONGTYPE: a key holds another kind of lock, or other data; the lock is unchanged
--
-- Each waiter has a queue deadline, called "death" in the code. A head whose deadline has passed is
-- dropped from the queue, so the waiters behind the head are told to retry by that deadline.
--
-- While the lock is free, the retry time is at most one second, because the head will probably take
-- the lock soon, and that grant changes all deadlines.
--
-- Java: Redisson uses the same hash, queue and deadlines, so Java and Go waiters share one order.
-- Redisson does not read the other three keys.

--- @include fragments/expire.lua
-- Fast path: the lock is free, the queue is empty, and no tombstone exists.
if redis.call('exists', KEYS[1], KEYS[2], KEYS[3], KEYS[4]) == 0 then
    redis.call('hset', KEYS[1], ARGV[2], '1')
    return expire(ARGV[1]) or {}
end

--- @include fair/fragments/note.lua
--- @include fair/fragments/live_head.lua
--- @include fair/fragments/move_deaths.lua
--- @include fragments/now.lua
local lease, owner, wait = ARGV[1], ARGV[2], tonumber(ARGV[3])
local enqueue, strict = ARGV[4] == '1', ARGV[5] == '1'

-- repair gives each waiter exactly one queue entry and one deadline. A crash, an eviction or an old
-- Redisson can leave the two keys inconsistent. repair removes duplicate entries and orphaned
-- deadlines, and sets each missing deadline to the argument death.
--
-- If a member does not look like "<client id>:<thread id>", the keys hold an application's data.
-- repair then changes nothing, and returns false.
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

-- sameLength reports whether the queue and the set of deadlines have the same length. The
-- documented ACL rule allows neither LLEN nor ZCARD, and reading both keys whole would be slow for
-- a long queue. So a binary search finds the queue's tail, and only the tails' lengths are
-- compared.
local function sameLength(head)
    if not head then
        return #redis.call('zrange', KEYS[3], '0', '0') == 0
    end
    -- Find bounds such that the queue has an entry at index low, and no entry at index high.
    local low, high = 0, 4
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
    -- A fair lock has one field, so a hash with more fields is another kind of lock, or other data.
    if strict and fields > 1 or not isLock(fields, true) then
        return refuse(kind(fields))
    end
end
local ttl = fields > 0 and redis.call('pttl', KEYS[1]) or 0

-- Repair the queue if the entries and the deadlines do not match. A live waiter retries at the
-- latest when the lock's TTL runs out. So a missing deadline is set at most 5 seconds after that
-- time, instead of a full wait time after it.
local head, death = liveHead(now)
if head and not death or not sameLength(head) then
    if not repair(now + math.max(ttl, 0) + math.min(wait, 5000)) then
        return redis.error_reply('WRONGTYPE the keys of the fair queue have other data than waiters')
    end
    head, death = liveHead(now)
end

-- note is the head record. foreign is set if the record's key holds other data, which must stay.
local note, foreign
if head then
    note, foreign = readNote()
elseif readDeferred() then
    -- The queue is empty, so the postponed reduction of deadlines belongs to an earlier queue.
    redis.call('del', KEYS[6])
end

local blocked = redis.call('exists', KEYS[4]) == 1
local free = fields == 0 and (not head or head == owner)
-- Grant if the lock is free and no waiter is ahead, or if the hash already has the owner's field.
if not blocked and (free or redis.call('hexists', KEYS[1], owner) == 1) then
    redis.call('hset', KEYS[1], owner, '1')
    local refusal = expire(lease)
    if refusal then
        return refusal
    end
    -- Leave the queue only after the lock is written. If the script fails between the two steps, a
    -- repeated request finds the owner's field, and removes the queue entry then.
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

-- The attempt is refused. Add the owner to the queue, unless the owner is already queued.
if enqueue and not blocked and not redis.call('zscore', KEYS[3], owner) then
    local last = redis.call('lindex', KEYS[2], '-1')
    local before = last and tonumber(redis.call('zscore', KEYS[3], last)) or now + ttl
    -- The last waiter's deadline may already have passed.
    before = math.max(before, now)
    redis.call('rpush', KEYS[2], owner)
    local timed = redis.pcall('zadd', KEYS[3], string.format('%.0f', before + wait), owner)
    if type(timed) == 'table' and timed.err then
        -- Undo the RPUSH, because a queue entry without a deadline would never expire.
        redis.call('lrem', KEYS[2], '-1', owner)
        return timed
    end
    head = head or owner
end

-- A holder can keep the lock beyond the head's deadline. An attempt by the head proves that the
-- head is alive. So if less than half of its wait time remains, extend all deadlines until the head
-- has its full wait time again.
if enqueue and head == owner and death and death - now < wait / 2 then
    moveDeaths(now + wait - death)
end

-- Track in the head record how long a free lock has waited for the head, which may have crashed. A
-- head whose deadline is within one second needs no record, because the head is dropped soon
-- anyway.
local behind = head and head ~= owner
if fields > 0 and note then
    redis.call('del', KEYS[5])
elseif fields == 0 and behind and death - now > 1000 and not foreign then
    if not note or note.head ~= head or note.death ~= death then
        writeNote({since = now, looked = now, called = 0, death = death, head = head}, now)
    elseif math.abs(now - note.looked) >= 900 then
        -- Ask this caller to check the head with fair_look. Across all clients, only about one
        -- caller per second is asked.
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
