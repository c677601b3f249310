-- Wakes the waiters of a semaphore. Needs publish. Returns how many clients got the message, or -1
-- if the server refused it.
--
-- A message n wakes n of the threads that a JVM has asleep, and those may all want more than is
-- free. So the first one is at least 32; Redisson before 3.15.6 asks that often. A message wakes
-- only one asynchronous waiter, so there is one for each permit that has become free. Each costs a
-- cluster 2 KB for each node, and a JVM a script, so they end at 16. The reminder does the rest.
local function wakeTakers(commands, permits)
    local refusal, receivers = publish(commands, string.format('%.0f', math.min(math.max(permits, 32), 2 ^ 31 - 1)))
    for _ = 2, refusal and 0 or math.min(permits, 16) do
        publish(commands, '1')
    end
    return refusal and -1 or receivers
end
