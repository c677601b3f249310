-- Reads the state of a lock at one moment.
--
-- KEYS[1]  lock    key of the lock
-- KEYS[2]  beside  queue (a list) or fencing token (a string); the lock again if it has neither
-- KEYS[3]  notes   hash of the notes of its holders; the lock again if they are not wanted
-- ARGV[1..] owner  the only fields to read; without any, the whole hash is read
-- reply    list    type; TTL in ms (-1 none, -2 no key); fields and values in turn; queue; token; if there are any, fields and notes in turn
--
-- A hash that is no lock has words that say so as its type.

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
    for i = 1, #fields, 2 do -- those of earlier holders can still be there
        local note = redis.call('hget', KEYS[3], fields[i])
        if note then
            notes[#notes + 1] = fields[i]
            notes[#notes + 1] = note
        end
    end
end
return {what, redis.call('pttl', KEYS[1]), fields, queue, token, notes[1] and notes}
