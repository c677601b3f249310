package engine

import (
	"sync/atomic"
	"time"
	"unique"

	"github.com/redlatch/redlatch/internal/belief"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/schedule"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/wait"
)

// holdingKey names one owner and one lock.
type holdingKey struct {
	lock   string
	format unique.Handle[string] // takes half of the memory of a string
	thread int64
}

// holding is all that this client knows about one owner and one lock, in all modes. It exists while
// the owner holds the lock, a call works on it, or a request of it is in doubt.
type holding struct {
	lock   *Lock // the one that it was made for; others of the same key and format use it too
	thread int64 // of the owner

	// Guarded by engine.mu.

	// The request slot. Requests that set an owner's count or lease run one after the other: the
	// count to set is known only when the request before is final. busy says that a call has the
	// slot, and slotQueue is the calls that wait for it.
	slotQueue []chan struct{}
	busy      bool

	dropped bool     // it is not in engine.holdings any more
	fresh   bool     // the last call that got the holding has made the owner, too
	noted   bool     // one of its holds has had a note
	changed bool     // a request other than a renewal has set a lease while it had holds
	losses  [2]uint8 // by mode: how often holds were found gone, see sawLossLocked
	passes  uint32   // how often the lock was passed on without a request, see passLocked
	users   int32    // calls that work on it
	// handOffs is how many there were in a row. turnBegan is when the answer came that brought
	// the lock to this client. Hand-offs skip the waiters of other processes, so they are bounded,
	// except for a fair lock.
	handOffs  int32
	turnBegan clock.Instant
	waiters   wait.Owner[*acquisition] // its calls in the wait queues
	lease     time.Duration            // the last one set for exclusive holds; a partial release sets it again
	// lastLeaseEnd is when every lease is over that a request has set, granted or not.
	lastLeaseEnd clock.Instant
	// keepUntil is when the lock may be free at the earliest, because of Terms.MinHold.
	keepUntil clock.Instant
	// aliveFor is for how long the owner counts as alive in the fair queue; 0: it is in none.
	aliveFor time.Duration
	holds    []*Hold
	inline   [1]*Hold // the memory of holds, as long as there is one at most
	record   belief.Record
	renewal  renewal
	doubts   atomic.Pointer[doubts]   // nil when nothing is in doubt, which can be read without the mutex
	place    schedule.Place[*holding] // in Engine.watchdog and Engine.hashSlots
}

// refHoldingLocked finds or makes the holding of an owner. The caller must call unrefHoldingLocked.
//
// When a lock is passed on, the new owner gets the thread id of the old one. If a call still names
// the old one, it must not enter the new hold: so it acts for [ownership.Owner.Past], which has a
// thread id of its own.
func (e *Engine) refHoldingLocked(l *Lock, o ownership.Owner) *holding {
	h := e.holdings.get(l, o.Thread)
	if past, fresh := o.Past(); fresh && (h == nil || h.passes != o.Passes) {
		if h != nil || e.holdings.get(l, past.Thread) != nil {
			return e.refHoldingLocked(l, past)
		}
	}
	return e.refThreadLocked(l, o)
}

// refThreadLocked is refHoldingLocked for what Redis has of a thread id, whoever has that id now. A
// release sets the count of its present holds.
func (e *Engine) refThreadLocked(l *Lock, o ownership.Owner) *holding {
	h := e.holdings.get(l, o.Thread)
	if h == nil {
		h = &holding{lock: l, thread: o.Thread, passes: o.Passes}
		h.holds = h.inline[:0]
		e.holdings.add(h)
	}
	h.users++
	return h
}

func (e *Engine) unrefHoldingLocked(h *holding) {
	h.users--
	e.dropIfUnusedLocked(h)
}

func (e *Engine) dropIfUnusedLocked(h *holding) {
	if h.users > 0 || h.busy || len(h.holds) > 0 || h.inDoubt() {
		return
	}
	if !h.dropped { // the owner can have another holding since
		h.dropped = true
		e.fairHeld.forgetLocked(h)
		e.holdings.remove(h)
	}
}

// Place is for the schedule.
func (h *holding) Place() *schedule.Place[*holding] { return &h.place }

func (h *holding) key() holdingKey { return holdingKey{h.lock.Key, h.lock.Kind.FormatID, h.thread} }

func (h *holding) owner() ownership.Owner {
	return ownership.Owner{Client: h.lock.Engine.session.ID, Thread: h.thread}
}

// countLocked is how many holds of a mode the owner has here.
func (h *holding) countLocked(m belief.Mode) int {
	count := 0
	for _, hold := range h.holds {
		if hold.mode() == m {
			count++
		}
	}
	return count
}

// leaseLeftLocked is the lease that a request must set now to keep the holds of a mode. For shared
// holds it is the longest that is left, without the hold that is given. For exclusive holds it is
// the last lease that was set.
func (h *holding) leaseLeftLocked(m belief.Mode, now clock.Instant, without *Hold) time.Duration {
	switch {
	case m == belief.Exclusive && h.lock.Kind.KeepsLease:
		return max(h.lease, h.record.Until(m).Sub(now))
	case m == belief.Exclusive:
		return h.lease
	}
	var longest time.Duration
	for _, hold := range h.holds {
		if hold.mode() == m && hold != without {
			longest = max(longest, hold.LeaseEnd().Sub(now))
			if hold.watchedAt(now) { // a longer lease may have postponed its renewal
				longest = max(longest, h.lock.Engine.cfg.LockWatchdogTimeout)
			}
		}
	}
	return longest
}

// trustEndsLocked is when the trust in the owner's holds ends, in the mode where it ends first.
func (h *holding) trustEndsLocked() (until clock.Instant) {
	for i, hold := range h.holds {
		if end := h.record.Until(hold.mode()); i == 0 || end < until {
			until = end
		}
	}
	return until
}

// serverForgetsLocked is when the server has nothing of the owner any more, if nobody releases or
// renews it.
func (h *holding) serverForgetsLocked(aliveFor time.Duration) clock.Instant {
	e := h.lock.Engine
	return max(h.lastLeaseEnd, e.now().Add(max(aliveFor, e.cfg.LockWatchdogTimeout))) // a renewal may have set that lease
}

// trustEnd is when the trust ends in a lease that a request sent at sent has set.
func (e *Engine) trustEnd(sent clock.Instant, lease time.Duration) clock.Instant {
	return sent.Add(e.cfg.Trust(lease))
}

// setHoldsLocked sets fewer holds. Without any there is no trust, and no event in the schedule.
func (e *Engine) setHoldsLocked(h *holding, holds []*Hold) {
	h.holds = holds
	if len(holds) == 0 {
		h.renewal = renewal{}
		if e.watchdog.RemoveLocked(h) {
			e.hashSlots.Remove(h.lock.HashSlot, h)
		}
		e.dropIfUnusedLocked(h)
		if e.session.StateLocked() == session.Draining { // some may have waited only by right of this hold
			e.waiters.WakeLocked(func(string) bool { return true })
		}
	} else {
		e.scheduleLocked(h) // the trust in a lost hold would wake the watchdog again and again
	}
	e.session.FewerLocked()
}
