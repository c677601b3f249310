-- beginWrite runs a write command that changes nothing: it deletes the empty field name, which no
-- lock has, from the hash KEYS[1]. Scripts call it before their real writes, for two reasons.
--
-- A server that is out of memory rejects a command such as HSET only if it is the script's first
-- write, so the later writes succeed. And if the ACL forbids HDEL, the script fails here, before it
-- has changed anything.
local function beginWrite()
    redis.call('hdel', KEYS[1], '')
end
