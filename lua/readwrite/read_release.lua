-- Lowers the count of an owner's read holds to a given number, and frees the lock when nobody is
-- left.
--
-- KEYS[1]  lock     hash of the lock
-- KEYS[2]  channel  where waiters listen
-- KEYS[3]  marker   lives as long as the owner's read holds
-- KEYS[4]  latch    set when this request was settled: then it must not take effect any more
-- KEYS[5]  note     says when the lock is to be swept next
-- KEYS[6]  note     exists for a while after a big hash was found to be a lock
-- ARGV[1]  owner    field of the owner
-- ARGV[2]  count    hold count that is left after this release
-- ARGV[3]  lease    milliseconds until the last of the holds expires that are left; 0: see below
-- ARGV[4]  publish  PUBLISH, SPUBLISH, or both with a space between
-- reply    nil      the owner does not hold the read side; when there is no read/write lock, the waiters were woken
-- reply    0        released; the owner itself is still in the lock, or others whose TTL it has
-- reply    n        freed; n - 1 clients of this server got the message
-- reply    string   freed, but the server refused the message: its words
-- reply    list     released; the hash as it is now, with other readers: see read_trim
-- reply    -1       released; more read holds are left than read_trim can see: it is time for read_sweep
--
-- Each reader takes back what it has added to the TTL of the lock. The lease 0 says that the owner
-- leaves, and has set no other lease than its marker has. If the lock outlasts that, the TTL is
-- another reader's, and there is nothing to trim. A crowd trims nothing, and its note says so. Two
-- equal leases can differ by a moment, because the clock goes on while a script runs. A much
-- longer TTL is trimmed all the same: it can be that of a writer which has left.

local owner, count, lease, verbs = ARGV[1], ARGV[2], ARGV[3], ARGV[4]

--- @include fragments/publish.lua
local mode = redis.call('hget', KEYS[1], 'mode')
local reads = mode and redis.call('hexists', KEYS[1], owner) == 1
if not reads or redis.call('exists', KEYS[4]) == 1 then
    if not reads and count == '0' then
        redis.call('del', KEYS[3]) -- a release by force leaves it
    end
    if not mode then
        publish(verbs, '0')
    end
    return nil
end
local fields = redis.call('hlen', KEYS[1])
if count == '0' and fields <= 2 then -- in one step: a mode alone would be no lock
    redis.call('del', KEYS[1], KEYS[3])
    local refusal, receivers = publish(verbs, '0')
    return refusal or 1 + receivers
end
local own = lease == '0' and fields <= 9 and redis.call('pttl', KEYS[3]) or 0
if count ~= '0' then
    -- First what needs no memory: a server that has none left refuses only a script's first write.
    redis.call('pexpire', KEYS[3], lease)
    redis.call('set', KEYS[3], '1', 'px', lease)
    redis.call('hset', KEYS[1], owner, count)
    -- Beside the owner's own write hold nothing below sets the TTL.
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
if count ~= '0' and fields == 2 then
    redis.call('pexpire', KEYS[1], lease)
    return 0
end
local ttl = own > 0 and redis.call('pttl', KEYS[1]) or 0
if own + 2 < ttl and ttl <= 2 * own and redis.call('exists', KEYS[5]) == 0 then
    return 0
end
--- @include readwrite/fragments/few_readers.lua
local hash = fewReaders(fields)
local note = redis.pcall('get', KEYS[5])
if hash then -- a crowd that has left needs its notes no more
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
-- The first release only starts the pause: most crowds are gone before it is over.
return due and note and -1 or 0
