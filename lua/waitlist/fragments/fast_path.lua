-- Without a line, a grant concerns nobody else, unless the terms ask for a look at the others: then
-- they do not begin with 0. The line's code would cost more than the attempt. A refusal goes on to
-- the line, which gets the same reply. Needs terms, attempt and granted: see inLine.
if terms:byte() == 48 and redis.call('exists', KEYS[line]) == 0 then
    local reply = attempt()
    if granted(reply) then
        return reply
    end
    attempt = function()
        return reply
    end
end
