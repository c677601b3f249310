-- Runs $script, and updates the holder's note in the same step.
--
-- KEYS[notes]  notes   the hash that stores each holder's note (the text of WithNote)
-- ARGV[1]  holder  the holder whose note is updated: its field in the lock's hash, or for a semaphore the id of its first permit
-- ARGV[2]  text    the note; empty for none
-- ARGV[3]  gone    the previous holder, whose note is deleted if it no longer holds the lock; empty for none
-- ARGV[4]  ticket  the ticket (a hold being passed between processes) that the holder takes over, or empty; if text is empty, the holder gets the ticket's note
-- reply    list    only if the argument ticket is set: the array {the wrapped script's reply, the holder's note}
--
-- A holder's note is the text of the option WithNote. While a hold passes from one process to
-- another, Redis stores a placeholder, the ticket, as the holder.
--
-- The wrapped script gets the arguments after these four, numbered from 1. If the argument ticket
-- is empty, the wrapped script's reply is returned unchanged.
--
-- Java: Redisson does not read the notes, and sees only what the wrapped script does.

local holder, text, gone, ticket = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
for _ = 1, 4 do
    table.remove(ARGV, 1)
end
local function change()
    --- @script
end
local reply = change()
if type(reply) == 'table' and reply.err then
    return reply
end
--- @part
keepNotes()
return ticket ~= '' and {reply or false, text} or reply
