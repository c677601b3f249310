-- Fast path: if no wait list exists, try the lock at once. A grant returns here, which saves the
-- time that Lua needs to create the list's functions. After a refusal, the code that follows adds
-- the waiter to the list, and calls attempt again. So attempt is replaced by a function that only
-- returns the saved refusal.
if allowsFastPath and redis.call('exists', KEYS[line]) == 0 then
    local reply = attempt()
    if isGrant(reply) then
        return reply
    end
    attempt = function()
        return reply
    end
end
