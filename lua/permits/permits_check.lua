-- Reads how long the permits of several holds of one semaphore are certainly still out.
--
-- KEYS[1]  counter  the free permits; the sorted set again while a slot moves
-- KEYS[2]  permits  sorted set of the permits that are out, by the end of their leases
-- ARGV[1]  clock    the caller's time, in milliseconds since the epoch
-- ARGV[2..] ids     of the permits of one hold, 16 bytes each
-- reply    list     for each hold the milliseconds until its first permit ends; 0: the hold is lost
--
-- The later of the two clocks counts, because a JVM with either clock can end a permit. Without a
-- counter all holds are lost, as in a renewal.

--- @include permits/fragments/permit_ids.lua
--- @include fragments/now.lua
local later, longest = math.max(now, tonumber(ARGV[1])), 9000000000000
local there = redis.call('exists', KEYS[1]) == 1 and redis.call('type', KEYS[2]).ok == 'zset'
local reply = {}
for i = 2, #ARGV do
    local left = longest
    for _, id in ipairs(permitIDs(ARGV[i])) do
        local ends = there and tonumber(redis.call('zscore', KEYS[2], id)) or 0
        left = math.min(left, ends - later)
    end
    reply[i - 1] = math.floor(math.max(left, 0))
end
return reply
