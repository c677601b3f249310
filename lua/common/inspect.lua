-- Reads the state of a lock atomically, and changes nothing.
--
-- KEYS[1]  lock    key of the lock
-- KEYS[2]  beside  the fair queue (a list) or the token counter (a string); to read neither, the client passes the lock's key here
-- KEYS[3]  notes   the hash that stores each holder's note (the text of WithNote); to read no notes, the client passes the lock's key here
-- ARGV[1..] owner  the fields to read; without arguments, the script reads the whole hash
-- reply    list    the array {key's type, TTL in ms (-1: no TTL; -2: no key), {field, value, ...}, fair queue, last token, {field, note, ...}}; the notes are omitted if there are none
--
-- If the script reads a whole hash that is not a lock, it returns the type "hash with other data".
--
-- Java: Redisson sees no change. The result includes Redisson's holders and queued waiters.

--- @include fragments/of_lock.lua
local what = redis.call('type', KEYS[1]).ok
local fields = {}
if what == 'hash' and #ARGV > 0 then
    for _, field in ipairs(ARGV) do
        local count = redis.call('hget', KEYS[1], field)
        if count then
            fields[#fields + 1] = field
            fields[#fields + 1] = count
        end
    end
elseif what == 'hash' then
    fields = redis.call('hgetall', KEYS[1])
    what = ofLock(fields) and what or 'hash with other data'
end
local queue, token = {}, '0'
local beside = KEYS[2] ~= KEYS[1] and redis.call('type', KEYS[2]).ok
if beside == 'list' then
    queue = redis.call('lrange', KEYS[2], '0', '-1')
elseif beside == 'string' then
    token = redis.call('get', KEYS[2])
    if not tonumber(token) then
        token = '0'
    end
end
local notes = {}
if KEYS[3] ~= KEYS[1] and redis.call('type', KEYS[3]).ok == 'hash' then
    for i = 1, #fields, 2 do -- read only the current holders' notes, because old notes can remain
        local note = redis.call('hget', KEYS[3], fields[i])
        if note then
            notes[#notes + 1] = fields[i]
            notes[#notes + 1] = note
        end
    end
end
return {what, redis.call('pttl', KEYS[1]), fields, queue, token, notes[1] and notes}
