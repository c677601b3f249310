-- Moves a lock from an owner to a ticket, or from a ticket to an owner.
--
-- KEYS[1]  lock   the lock's hash
-- KEYS[2]  token  counter of the fencing tokens; repeats the lock's key if no token is needed
-- KEYS[3]  latch  tombstone: if it exists, this request must do nothing
-- ARGV[1]  from   the current holder's field
-- ARGV[2]  to     the next holder's field, which no other owner or ticket uses
-- ARGV[3]  lease  the lock's new TTL in milliseconds
-- ARGV[4]  strict 1: if the key is a read/write lock, the owner does not count as its holder; 0: no check
-- ARGV[5]  idle   optional, selects tokens from the clock: milliseconds until an unused counter expires; 0: never
-- reply    1 token shorter  moved; token is the fencing token or 0; shorter is 1 if the TTL may have become shorter
-- reply    0      neither field holds the lock, or the tombstone exists; nothing was changed
-- reply    error  NOTOKEN: the token counter is invalid or would overflow; nothing was changed
--
-- The lock is never free during the move. The client can safely repeat the request.
--
-- Java: Redisson sees a lock that stays busy, with a new owner and a new TTL. A ticket's field
-- looks like any other owner's field.

--- @include fragments/begin_write.lua
--- @include fragments/next_token.lua
--- @include fragments/pass_hold.lua
local from, to, lease, strict = ARGV[1], ARGV[2], ARGV[3], ARGV[4] == '1'
local fenced = KEYS[2] ~= KEYS[1]

local found = redis.call('hmget', KEYS[1], from, to, 'mode')
if not (found[1] or found[2]) or strict and found[3] or redis.call('exists', KEYS[3]) == 1 then
    return {0}
end
beginWrite()
if found[2] then
    -- The lock has already moved, so the client is repeating a request whose reply was lost. Write
    -- the same value again, so that WAIT on this connection also covers the first request's writes.
    redis.call('hset', KEYS[1], to, found[2])
    -- Return the current token. If the counter was lost meanwhile and tokens come from the clock,
    -- issue a new token.
    return {1, fenced and (redis.call('get', KEYS[2]) or ARGV[5] and nextToken(ARGV[5])) or 0, 1}
end
local fencing, refusal = 0, nil
if fenced then
    fencing, refusal = nextToken(ARGV[5])
end
if refusal then
    return refusal
end
local shorter = redis.call('pttl', KEYS[1]) > tonumber(lease)
passHold(from, to, lease)
return {1, fencing, shorter and 1 or 0}
