-- Changes nothing: no lock has a field without a name. A server without free memory refuses writes
-- that may need some, but only as the first write of a script. After this one they pass. And
-- if the user may not run HDEL, the script ends before its other writes.
local function beginWrite()
    redis.call('hdel', KEYS[1], '')
end
