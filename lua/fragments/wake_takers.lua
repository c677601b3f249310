-- wakeTakers wakes a semaphore's waiters after the given number of permits became free. It returns
-- the number of clients that received the message, or -1 if publishing failed. Needs
-- fragments/publish.lua.
local function wakeTakers(commands, permits)
    -- The message n wakes n blocked threads in each JVM, and must fit a Java int. The first threads
    -- may all want more permits than are free, so n is at least 32. A larger minimum would be
    -- costly, because Redisson before 3.15.6 makes n attempts.
    local refusal, receivers = publish(commands, string.format('%.0f', math.min(math.max(permits, 32), 2 ^ 31 - 1)))
    -- A message wakes only one of Redisson's asynchronous waiters, so send one message per permit.
    -- Stop at 16, because each message costs 2 KB per cluster node and one script call per JVM.
    -- semaphore_remind wakes the remaining waiters later.
    for _ = 2, refusal and 0 or math.min(permits, 16) do
        publish(commands, '1')
    end
    return refusal and -1 or receivers
end
