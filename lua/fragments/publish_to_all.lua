-- publishToAll wakes all waiters, and returns the same results as publish. The script must include
-- publish.lua first.
--
-- The message 1 wakes all sleeping waiters in a JVM. A Java waiter that is just about to sleep
-- misses that message, and would sleep for the lock's old TTL. The message 0 wakes that waiter.
local function publishToAll(commands)
    publish(commands, '1')
    return publish(commands, '0')
end
