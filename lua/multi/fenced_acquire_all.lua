-- Grants several locks to one owner, either all or none, and gives each fenced lock a new token.
-- The other locks are plain. The owner must not hold any of the locks yet.
--
-- KEYS[1..]  lock      four keys for each lock, as in acquire_all; then the token counter of each fenced lock
-- ARGV[1]    lease     each lock's TTL in milliseconds
-- ARGV[2]    owner     the owner's field in the hash
-- ARGV[3]    waits     1: refuse even a free lock if clients are in its wait list, so that the caller does not overtake them; 0: take free locks at once
-- ARGV[4]    publish   the commands for counting a busy lock's subscribers: PUBLISH, SPUBLISH or both; empty: do not count
-- ARGV[5]    counters  how many of the keys are token counters
-- ARGV[6]    idle      a counter expires after this many ms without a new token; 0: never
-- reply      -1        the array {-1, token, ...}: granted with the hold count 1; one fencing token for each counter, as a string
-- reply      n         refused, as are -n and {n}: see acquire_all; no counter was changed
-- reply      error     NOTOKEN or WRONGTYPE: a token counter is invalid or would overflow; no lock was granted
--
-- The script draws all tokens before it grants a lock, so that no lock is ever held without a
-- token. An error can leave the earlier counters advanced, which only skips tokens.
--
-- Java: Redisson sees ordinary plain and fenced locks, and its RFencedLock counts on from the same
-- counters. It ignores the message 2, which the script publishes to count subscribers.

local lease, owner, waits, commands = ARGV[1], ARGV[2], ARGV[3] == '1', ARGV[4]
local lockKeys, idleAfter = #KEYS - tonumber(ARGV[5]), ARGV[6]

--- @include multi/fragments/check_all.lua
-- Runs nextToken, which expects its counter as the second key.
local function nextTokenOf(counter)
    local KEYS = {[2] = counter}
    --- @include fragments/next_token.lua
    return nextToken(idleAfter)
end

local granted = {-1}
for i = lockKeys + 1, #KEYS do
    local fencing, refusal = nextTokenOf(KEYS[i])
    if refusal then
        return refusal
    end
    granted[#granted + 1] = fencing
end
--- @include multi/fragments/grant_all.lua
return granted
