-- Runs $script, and updates the holder's note in the same step.
--
-- KEYS[notes]  notes   hash of the holders' notes
-- ARGV[1]  holder  whose note this is: an owner's field, or the first id of a hold's permits
-- ARGV[2]  text    the note; empty for none
-- ARGV[3]  gone    the previous holder, whose note is deleted; can be empty
-- ARGV[4]  ticket  the ticket whose note the holder inherits if text is empty; can be empty
-- reply    list    only if the argument ticket is set: the array {the wrapped script's reply, the holder's note}
--
-- A holder's note is the text of the option WithNote. A ticket stands in as the holder while a hold
-- passes from one process to another. The wrapped script gets the other arguments, numbered from 1.
-- Without a ticket, its reply is passed on unchanged.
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
