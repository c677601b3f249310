package engine

import (
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lease"
)

// stoppingKey names the holds that one release in Redis would free.
type stoppingKey struct {
	ownerState ownerKey
	mode       lease.Mode
}

// EndHoldsLocked is part of session.Part.
func (e *Engine) EndHoldsLocked() {
	e.stopping = make(map[stoppingKey]int, e.held)
	for o := range e.ownerStates.all() {
		for _, hold := range o.holds {
			hold.unlock = progressStopping
			e.stopping[stoppingKey{o.key(), hold.mode()}]++
		}
		e.loseLocked(o, fault.ErrClosed)
	}
}

// mayStillWorkLocked reports whether Close has cancelled a hold of this mode that is not unlocked
// yet. Its caller may still be working, so the lock must stay. A release would free the lock,
// because it sets the count of the live holds, which is 0.
func (o *ownerState) mayStillWorkLocked(mode lease.Mode) bool {
	return o.lock.Engine.stopping[stoppingKey{o.key(), mode}] > 0
}

// stoppedLocked notes that no work runs under a hold. It returns true if the closing has ended the
// hold, and it was the last one that kept the lock from being released.
func (h *Hold) stoppedLocked() (last bool) {
	if h.unlock != progressStopping {
		return false
	}
	h.unlock = progressNone
	h.lock.Engine.stopping[stoppingKey{h.ownerState.key(), h.mode()}]--
	return !h.ownerState.mayStillWorkLocked(h.mode())
}

// unlockClosedLocked is Unlock on a closed client. The resolver sends the release, and the closing
// waits for it.
func (h *Hold) unlockClosedLocked() {
	if e := h.lock.Engine; e.session.InStopGraceLocked() && h.stoppedLocked() {
		present := h.refOwnerLocked()
		e.releaseLaterLocked(present, h.lock, nil)
		e.unrefOwnerLocked(present)
	}
}

// CountWork is part of ref.WorkCounter.
func (h *Hold) CountWork(delta int) { h.lock.Engine.session.CountWork(delta) }
