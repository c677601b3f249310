-- Runs $script for a waiter, unless the wait list keeps the lock for an earlier waiter.
--
-- KEYS[line]  line     sorted set of the waiters; also the name of the list's channel
-- KEYS[channel]  channel  where releases are published
-- ARGV[1]  terms    who asks for what; the wrapped script gets the other arguments
-- reply    list     not granted: "line", the waiter's number, its role, ms that it is held back, and the refusal if there was an attempt

local terms = table.remove(ARGV, 1)
--- @part
