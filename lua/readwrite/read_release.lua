-- Lowers an owner's count of read holds, and releases the lock if no holder remains.
--
-- KEYS[1]  lock     the lock's hash
-- KEYS[2]  channel  the channel that waiters subscribe to
-- KEYS[3]  marker   a separate key for this reader, which expires when the reader's lease expires
-- KEYS[4]  latch    tombstone: if it exists, this request must do nothing
-- KEYS[5]  note     sweep timer: a key whose TTL tells when the client should next run read_sweep to remove expired readers
-- KEYS[6]  note     a short-lived key that records that a big hash is a valid lock, so that read_acquire need not check all fields for each reader
-- ARGV[1]  owner    the owner's field in the hash
-- ARGV[2]  count    the owner's hold count after this release
-- ARGV[3]  lease    the longest lease of the owner's remaining read holds, in ms; 0 (only with count 0): the script may decide that read_trim is not needed
-- ARGV[4]  publish  how to publish on the channel: PUBLISH, SPUBLISH, or both separated by a space
-- reply    nil      the owner has no read hold, or the tombstone exists; the script still wakes the waiters if the read/write lock is gone
-- reply    0        the hold was released, but the lock is still held; the client has nothing more to do
-- reply    n        the lock was released; n is 1 plus the number of subscribers on this server that got the release message
-- reply    string   the lock was released, but publishing failed with this error text
-- reply    list     the array {field, value, ...} of the lock's hash: the hold was released, and at most eight read holds remain; the client passes the array to read_trim
-- reply    -1       the hold was released, and over eight read holds remain: the client should run read_sweep to remove expired readers
--
-- If the leaving reader had the longest lease, the lock's TTL is now longer than the other readers
-- need. So the client runs read_trim next, which shortens the TTL to the longest remaining lease.
-- read_trim handles at most eight read holds. With more holds, the TTL stays, and the client runs
-- read_sweep from time to time to remove expired readers.
--
-- The client passes the lease 0 if the owner had a single hold, whose lease only renewals have
-- changed. This owner then can't have made the lock's TTL longer than its own marker's TTL. So the
-- script can compare the two TTLs, and often save the read_trim request.
--
-- Java: Redisson sees the new hold count, or that the reader's field and marker are gone. After the
-- last holder, the hash is deleted, and the release message "0" wakes one waiter in each process.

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
    -- field "mode" would not be recognised as a lock.
    redis.call('del', KEYS[1], KEYS[3])
    local refusal, receivers = publish(verbs, '0')
    return refusal or 1 + receivers
end
-- Read the leaving reader's remaining lease (own) before its marker is deleted. The check further
-- down uses own to avoid a needless read_trim, and 0 turns that check off. read_trim never runs for
-- more than nine fields: "mode" and eight readers.
local own = lease == '0' and fields <= 9 and redis.call('pttl', KEYS[3]) or 0
if count ~= '0' then
    -- This PEXPIRE lets the SET below succeed on a server that is out of memory. Such a server
    -- rejects SET only as a script's first write, and always accepts PEXPIRE.
    redis.call('pexpire', KEYS[3], lease)
    redis.call('set', KEYS[3], '1', 'px', lease)
    redis.call('hset', KEYS[1], owner, count)
    -- Raise the lock's TTL, so that the lock does not expire before this owner's remaining read
    -- holds. The later steps that set the TTL are skipped if the owner also holds the write lock.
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
-- Save the client a read_trim request if the lock's TTL comes from a remaining reader, and so needs
-- no shortening. The script assumes this when all three conditions are true.
--
-- First, the TTL is longer than the leaving reader's lease (plus 2 ms for the script's run time),
-- so this reader did not set the TTL. Second, the TTL is at most twice that lease; a longer TTL may
-- come from a former writer. Third, KEYS[5] does not exist; that key shows that earlier readers may
-- have left without shortening the TTL.
if own + 2 < ttl and ttl <= 2 * own and redis.call('exists', KEYS[5]) == 0 then
    return 0
end
--- @include readwrite/fragments/few_readers.lua
local hash = fewReaders(fields)
local note = redis.pcall('get', KEYS[5])
if hash then -- few readers remain, so delete the two keys that only a lock with many readers needs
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
-- The reply -1 asks the client to run read_sweep, which removes expired readers. Ask only if the
-- timer KEYS[5] existed before this request (note is its old value) and is due. A release that
-- finds no timer only starts it, because usually all readers leave before a sweep is needed.
return due and note and -1 or 0
