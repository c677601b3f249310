-- Lowers an owner's count of read holds, and releases the lock if no holder remains.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  channel  the channel that waiters subscribe to
-- KEYS[3]  marker   a key whose TTL is the lease of the owner's read holds
-- KEYS[4]  latch    tombstone: if it exists, this request must do nothing
-- KEYS[5]  note     sweep timer: a key that says when to look for expired readers again
-- KEYS[6]  note     cached check: exists for a short time after a big hash was verified to be a lock
-- ARGV[1]  owner    the owner's field in the hash
-- ARGV[2]  count    the owner's hold count after this release
-- ARGV[3]  lease    the longest lease of the owner's remaining read holds, in ms; for 0, see below
-- ARGV[4]  publish  the commands to use: PUBLISH, SPUBLISH, or both separated by a space
-- reply    nil      the owner has no read hold, or the tombstone exists; if no read/write lock exists, the waiters were woken
-- reply    0        the hold was released, but the lock is still held; the client has nothing more to do
-- reply    n        the lock was released; n - 1 subscribers on this server received the message
-- reply    string   the lock was released, but publishing failed with this error text
-- reply    list     the hold was released, and a few readers remain: the hash's fields and values, to pass to read_trim
-- reply    -1       the hold was released, and over eight read holds remain: the client should run read_sweep
--
-- The lock's TTL may come from the reader that leaves. So the client runs read_trim next, which
-- shortens the TTL to the longest remaining lease. That script handles at most eight read holds.
-- With more holds, the TTL stays, and read_sweep removes expired readers from time to time.
--
-- The lease 0 means that the owner releases its only hold, and that its marker shows the longest
-- lease that it has set. The script can then often tell that read_trim is not needed.
--
-- Java: Redisson sees the new hold count, or that the reader's field and marker are gone. After the
-- last holder, the hash is deleted, and the message 0 wakes one waiter in each process.

local owner, count, lease, verbs = ARGV[1], ARGV[2], ARGV[3], ARGV[4]

--- @include fragments/publish.lua
local mode = redis.call('hget', KEYS[1], 'mode')
local reads = mode and redis.call('hexists', KEYS[1], owner) == 1
if not reads or redis.call('exists', KEYS[4]) == 1 then
    if not reads and count == '0' then
        redis.call('del', KEYS[3]) -- a forced release deletes the hash, but leaves this marker behind
    end
    if not mode then
        publish(verbs, '0')
    end
    return nil
end
local fields = redis.call('hlen', KEYS[1])
if count == '0' and fields <= 2 then
    -- The last reader leaves. Delete the whole hash with one command, because a hash with only the
    -- field mode would not be recognised as a lock.
    redis.call('del', KEYS[1], KEYS[3])
    local refusal, receivers = publish(verbs, '0')
    return refusal or 1 + receivers
end
-- own is the remaining lease of the leaving reader, or 0 if that lease is unknown or not needed.
-- Nine fields are the mode and eight readers, which is the limit of read_trim.
local own = lease == '0' and fields <= 9 and redis.call('pttl', KEYS[3]) or 0
if count ~= '0' then
    -- PEXPIRE comes first because it needs no memory. A server that is out of memory rejects SET
    -- only if SET is the first write of the script.
    redis.call('pexpire', KEYS[3], lease)
    redis.call('set', KEYS[3], '1', 'px', lease)
    redis.call('hset', KEYS[1], owner, count)
    -- The lock must last as long as the remaining read holds. Ensure that here, because the script
    -- returns early if the owner also holds the write lock.
    if redis.call('pttl', KEYS[1]) < tonumber(lease) then
        redis.call('pexpire', KEYS[1], lease)
    end
else
    redis.call('del', KEYS[3])
    fields = fields - redis.call('hdel', KEYS[1], owner)
end
if mode == 'write' then
    return 0
end
if count ~= '0' and fields == 2 then -- this owner is the only reader
    redis.call('pexpire', KEYS[1], lease)
    return 0
end
local ttl = own > 0 and redis.call('pttl', KEYS[1]) or 0
-- If the lock's TTL is longer than the leaving reader's lease, another reader has set that TTL, so
-- read_trim is not needed. The margin of 2 ms allows for time that passes while a script runs.
--
-- Two cases still need read_trim. A TTL of over twice the lease can come from a writer that has
-- left. And if the sweep timer KEYS[5] exists, earlier readers have left without shortening the
-- TTL.
if own + 2 < ttl and ttl <= 2 * own and redis.call('exists', KEYS[5]) == 0 then
    return 0
end
--- @include readwrite/fragments/few_readers.lua
local hash = fewReaders(fields)
local note = redis.pcall('get', KEYS[5])
if hash then -- only a few readers remain, so delete the sweep timer and the cached check
    if type(note) == 'string' and note:find('^%d+$') then
        redis.call('del', KEYS[5])
    end
    if redis.pcall('get', KEYS[6]) == '1' then
        redis.call('del', KEYS[6])
    end
    return hash
end
local due, value, life = sweepDue(fields, note, redis.call('pttl', KEYS[5]))
if due then
    redis.call('set', KEYS[5], value, 'px', life)
end
-- Ask for a sweep only if the sweep timer (the variable note) already existed. The first release
-- only starts the timer, because usually the readers all leave before a sweep is due.
return due and note and -1 or 0
