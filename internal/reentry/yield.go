package reentry

import "time"

// While readers have open claims, a new reader yields to a waiting writer: it lets that writer go
// first, because the writer would otherwise starve. The new reader yields only for a while, because
// the open readers may be waiting for it.

const minYield, maxYield = 50 * time.Millisecond, 2 * time.Second

// timeToYieldToWriters returns how long the reader c lets waiting writers go first. That time
// equals the wait of the oldest waiter so far, so a writer behind long reads gets more time with
// each new reader.
func (c *Claim) timeToYieldToWriters() time.Duration {
	queueTable.Lock()
	defer queueTable.Unlock()
	if c.state != stateWaiting {
		return 0
	}
	return min(max(time.Since(c.queue.waitingClaims[0].waitingSince), minYield), maxYield)
}

// stopYieldingToWriters lets the reader c re-enter, although a writer is waiting. It marks the
// running reader that has kept the writer out as slow. Later readers then do not let writers go
// first, which would delay each read of a loop.
func (c *Claim) stopYieldingToWriters() {
	queueTable.Lock()
	defer queueTable.Unlock()
	if c.state != stateWaiting {
		return
	}
	if blocker := c.queue.blockingClaimLocked(c); blocker != nil {
		blocker.isSlowReader = true
	}
	c.yieldsToWriters = false
	c.queue.openUnblockedClaimsLocked()
}
