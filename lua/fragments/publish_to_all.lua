--- @include fragments/publish.lua
-- publishToAll wakes all waiters, and returns the same results as publish.
--
-- Redisson needs two messages. "1" wakes all waiters that are already asleep. A waiter that is just
-- about to sleep misses "1", and would sleep for the lock's old TTL. So "0" follows, which Redisson
-- remembers until a waiter goes to sleep.
local function publishToAll(commands)
    publish(commands, '1')
    return publish(commands, '0')
end
