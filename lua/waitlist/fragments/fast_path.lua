-- Fast path: if no wait list exists, a grant concerns no other waiter, and the script returns
-- before Lua has to create the list's functions. After a refusal the waiter must enter the list.
-- attempt is then replaced by its reply, so that the wrapped script does not run twice.
if allowsFastPath and redis.call('exists', KEYS[line]) == 0 then
    local reply = attempt()
    if isGrant(reply) then
        return reply
    end
    attempt = function()
        return reply
    end
end
