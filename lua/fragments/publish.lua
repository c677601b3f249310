-- publish sends a message on the channel KEYS[2]. commands is PUBLISH, SPUBLISH, both separated by
-- a space, or empty to send nothing.
--
-- The first result is nil, or the server's error text, for example if the ACL forbids the channel.
-- Such an error must not fail the script, because the client must learn that the lock was released.
--
-- The second result is the number of subscribers on this server that received the message. It is
-- the larger of the two commands' counts, not their sum, because a Redlatch client can use both
-- SUBSCRIBE and SSUBSCRIBE, and must count only once.
local function publish(commands, message)
    local sharded, plain = 0, 0
    if commands ~= '' and commands ~= 'PUBLISH' then
        sharded = redis.pcall('spublish', KEYS[2], message)
    end
    if commands ~= '' and commands ~= 'SPUBLISH' then
        plain = redis.pcall('publish', KEYS[2], message)
    end
    local refusal
    if type(plain) == 'table' then
        refusal, plain = plain.err, 0
    end
    if type(sharded) == 'table' then
        refusal, sharded = sharded.err, 0
    end
    return refusal, sharded > plain and sharded or plain
end
