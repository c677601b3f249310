-- Runs $script for a waiter, unless the wait list keeps the lock for an earlier waiter.
--
-- KEYS[line]  line     the wait list, a sorted set; also the name of the list's channel
-- KEYS[channel]  channel  the lock's channel, where releases are published
-- ARGV[1]  terms    describes the waiter and its request; readWaiter has the format
-- reply    list     not granted: the array {"line", number of the waiter's entry, role, ms that the waiter is held back, the wrapped script's refusal if that script ran}
--
-- The wrapped script becomes the function attempt. It gets the other arguments, numbered from 1,
-- and its grants and errors are returned unchanged. Only attempt decides who holds the lock. The
-- wait list ("line" in names and in the manual) can only delay an attempt, so that clients get the
-- lock in the order of their arrival. A contended acquisition has these steps:
--
--   1. A client's attempt is refused. The client gets an entry at the end of the list, and the
--      reply tells the client its role: "+" is first, "?" is second, and "" is later.
--   2. The holder releases the lock by another script, which publishes on the lock's channel.
--   3. The first client runs this script again, gets the lock, and loses its entry. A message on
--      the list's channel tells the remaining clients their new roles.
--   4. If that message does not come, the second client runs this script after about 15 ms, and
--      later clients after about 30 ms. Such a client is "held back": the lock is free, but attempt
--      is not called. The script notifies the first client, and a later run removes the first
--      client's entry if that client has not tried by then.
--
-- The script skips the list if it can't read the list or the clock, or if the waiter has no entry
-- and its own client holds the lock. A refusal is then returned unchanged too.
--
-- A client's "turn" lasts from a grant to its release in Redis, and can span several holds. Permits
-- are ordered like locks, and the comments say "lock" for both. Lua needs each function before its
-- use, so the main function, attemptInOrder, stands near the end.
--
-- Java: Redisson ignores the list, and sees the lock as the wrapped script leaves it. Java's
-- waiters are called "unlisted clients". Their turn is a period in which the listed clients leave
-- the lock to them. To count them, this script publishes a message on the lock's channel, and reads
-- the number of receivers. That message wakes no blocked thread of Redisson.

local terms = table.remove(ARGV, 1)
-- A free lock without a wait list is normally taken at once. The client forbids that with a leading
-- "1" in terms if Java may be waiting, because Java must then get a turn first.
local allowsFastPath = terms:sub(1, 1) == '0'

--- @part
