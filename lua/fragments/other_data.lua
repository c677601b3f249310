-- markOtherData returns the reply of a release that has found further fields beside the owner's
-- field. If the hash KEYS[1] contains an application's data, which expires with the lock's TTL, the
-- result is the array {reply}. Otherwise the result is reply.
--
-- A hash with over 1000 fields counts as data without being read, because reading would block the
-- server. If the ACL refuses a command here, the release still succeeds.
local function markOtherData(reply)
    --- @include fragments/of_lock.lua
    local ran, found = pcall(function()
        return redis.call('hlen', KEYS[1]) > 1000 or not ofLock(redis.call('hgetall', KEYS[1]))
    end)
    return ran and found and {reply or false} or reply
end
