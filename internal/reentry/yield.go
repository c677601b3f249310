package reentry

import "time"

// While readers have open claims, a new reader yields to a waiting writer: it lets that writer go
// first, because the writer would otherwise starve. The new reader yields only for a while, because
// the open readers may be waiting for it.

const minYield, maxYield = 50 * time.Millisecond, 2 * time.Second

// yieldTime returns how long the reader c lets writers go first: as long as the oldest waiter has
// waited so far. So a writer behind long reads gets more time with each new reader.
func (c *Claim) yieldTime() time.Duration {
	queueTable.Lock()
	defer queueTable.Unlock()
	if c.state != stateWaiting {
		return 0
	}
	return min(max(time.Since(c.queue.waiting[0].waitingSince), minYield), maxYield)
}

// stopYielding lets the reader c join the open readers, although a writer waits. It also marks the
// open reader as slow. Later readers then do not yield, or each read of a loop would be delayed.
func (c *Claim) stopYielding() {
	queueTable.Lock()
	defer queueTable.Unlock()
	if c.state != stateWaiting {
		return
	}
	if blocker := c.queue.blockerLocked(c); blocker != nil {
		blocker.longRead = true
	}
	c.yields = false
	c.queue.admitLocked()
}
