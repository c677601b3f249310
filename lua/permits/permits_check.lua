-- Reads the remaining lease of several holds of one expirable semaphore.
--
-- KEYS[1]  counter  number of free permits; during a slot migration, when the keys can be on different nodes, the caller passes KEYS[2] here
-- KEYS[2]  permits  sorted set of the ids of held permits, scored by expiry time
-- ARGV[1]  clock    the caller's time, in milliseconds since the epoch
-- ARGV[2..] ids     one argument for each hold: its concatenated permit ids, 16 bytes each
-- reply    list     an array with one number for each hold: the ms until its first permit expires, or 0 if the hold is lost
--
-- If the counter does not exist, all holds are lost, as in permits_renew.
--
-- Java: Redisson sees no change. A JVM frees expired permits by its own clock, which may match the
-- server's or the caller's clock. To avoid reporting too long a lease, this script counts from the
-- later of these two times.

--- @include permits/fragments/permit_ids.lua
--- @include fragments/now.lua
-- "longest" caps each result at about 285 years, which fits Go's time.Duration.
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
