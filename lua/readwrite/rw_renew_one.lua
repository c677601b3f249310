-- Renews the leases of one owner of a read/write lock if it still holds, as rw_renew does for many.
--
-- KEYS[1]  lock    hash of the lock
-- KEYS[2]  marker  lives as long as the owner's read holds
-- ARGV[1]  lease   milliseconds that the lock and the marker have left at least
-- ARGV[2]  strict  1: a lock without a mode counts as not held; 0: no check
-- ARGV[3]  owner   field of the owner as a reader, empty if it is none
-- ARGV[4]  writer  field of the owner as a writer, empty if it is none
-- reply    list    {1}: renewed; {0, 1}: not held by this owner any more
--
-- Some proxies refuse a script whose keys are not written as literals, such as rw_renew.

local lease, strict, reader, writer = tonumber(ARGV[1]), ARGV[2] == '1', ARGV[3], ARGV[4]

local found = redis.pcall('hmget', KEYS[1], reader, writer, 'mode')
if found.err and not found.err:find('WRONGTYPE', 1, true) then
    return found
end
local held = not found.err and (reader == '' or found[1]) and (writer == '' or found[2])
if not held or strict and not found[3] then
    return {0, 1}
end
if reader ~= '' and redis.call('pttl', KEYS[2]) < lease and redis.call('pexpire', KEYS[2], ARGV[1]) == 0 then
    redis.call('set', KEYS[2], '1', 'px', ARGV[1]) -- without it the next reader to leave frees the lock
end
if redis.call('pttl', KEYS[1]) < lease then
    redis.call('pexpire', KEYS[1], ARGV[1])
end
return {1}
