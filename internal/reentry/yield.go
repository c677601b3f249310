package reentry

import "time"

// While readers are inside, a new reader yields to a waiting writer, which would otherwise starve.
// It yields only for a while, because the readers inside may be waiting for the new reader.

const minYield, maxYield = 50 * time.Millisecond, 2 * time.Second

// yieldTime returns how long the reader e yields: as long as the oldest waiter has waited so far.
// So a writer behind long reads gets more time with each new reader.
func (e *Entry) yieldTime() time.Duration {
	table.Lock()
	defer table.Unlock()
	if e.state != stateWaiting {
		return 0
	}
	return min(max(time.Since(e.queue.waiting[0].waitingSince), minYield), maxYield)
}

// stopYielding lets the reader e join the open readers, although a writer waits. Later readers do
// not yield for the same slow read, or a loop of reads beside it would pay for each of them.
func (e *Entry) stopYielding() {
	table.Lock()
	defer table.Unlock()
	if e.state != stateWaiting {
		return
	}
	if blocker := e.queue.blockerLocked(e); blocker != nil {
		blocker.longRead = true
	}
	e.yields = false
	e.queue.admitLocked()
}
