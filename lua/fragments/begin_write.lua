-- beginWrite runs a write command that changes nothing: it deletes the empty field name, which no
-- lock has, from the hash KEYS[1]. Scripts call it before their real writes, for two reasons.
--
-- First, the real writes then succeed on a server that is out of memory. Such a server always
-- accepts HDEL, and checks its memory only at a script's first write. Second, if the ACL forbids
-- HDEL, the script fails here, before it has changed anything.
local function beginWrite()
    redis.call('hdel', KEYS[1], '')
end
