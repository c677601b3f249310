-- Renews the lease of one lock if its owner still holds it, as renew does for many.
--
-- KEYS[1]  lock   hash of the lock
-- ARGV[1]  lease  milliseconds that the lock has left at least
-- ARGV[2]  strict 1: a read/write lock counts as not held; 0: no check
-- ARGV[3]  prefix what the field of the owner begins with
-- ARGV[4]  rest   the rest of that field
-- reply    list   {1}: renewed; {0, 1}: not held by this owner any more
--
-- Some proxies refuse a script whose keys are not written as literals, such as renew.

local lease, strict, owner = tonumber(ARGV[1]), ARGV[2] == '1', ARGV[3] .. ARGV[4]

local found = redis.pcall('hmget', KEYS[1], owner, 'mode')
if found.err and not found.err:find('WRONGTYPE', 1, true) then
    return found
end
if not found[1] or strict and found[2] then
    return {0, 1}
end
if redis.call('pttl', KEYS[1]) < lease then
    redis.call('pexpire', KEYS[1], ARGV[1])
end
return {1}
