package engine

import (
	"github.com/redlatch/redlatch/internal/belief"
	"github.com/redlatch/redlatch/internal/fault"
)

// stoppingKey names the holds that one release in Redis would free.
type stoppingKey struct {
	holding holdingKey
	mode    belief.Mode
}

// EndHoldsLocked is part of session.Part.
func (e *Engine) EndHoldsLocked() {
	e.stopping = make(map[stoppingKey]int, e.held)
	for h := range e.holdings.all() {
		for _, hold := range h.holds {
			hold.unlock = stopping
			e.stopping[stoppingKey{h.key(), hold.mode()}]++
		}
		e.loseLocked(h, fault.ErrClosed)
	}
}

// mayStillWorkLocked reports whether Close has cancelled a hold of this mode that is not unlocked
// yet. Its caller may still be working, so the lock must stay. A release would free the lock,
// because it sets the count of the live holds, which is 0.
func (h *holding) mayStillWorkLocked(mode belief.Mode) bool {
	return h.lock.Engine.stopping[stoppingKey{h.key(), mode}] > 0
}

// stoppedLocked notes that no work runs under a hold. It returns true if the closing has ended the
// hold, and it was the last one that kept the lock from being released.
func (h *Hold) stoppedLocked() (last bool) {
	if h.unlock != stopping {
		return false
	}
	h.unlock = notUnlocked
	h.lock.Engine.stopping[stoppingKey{h.holding.key(), h.mode()}]--
	return !h.holding.mayStillWorkLocked(h.mode())
}

// unlockClosedLocked is Unlock on a closed client. The resolver sends the release, and the closing
// waits for it.
func (h *Hold) unlockClosedLocked() {
	if e := h.lock.Engine; e.session.InStopGraceLocked() && h.stoppedLocked() {
		present := h.refHoldingLocked()
		e.releaseLaterLocked(present, h.lock, nil)
		e.unrefHoldingLocked(present)
	}
}

// CountWork is part of ref.WorkCounter.
func (h *Hold) CountWork(delta int) { h.lock.Engine.session.CountWork(delta) }
