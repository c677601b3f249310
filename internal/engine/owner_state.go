package engine

import (
	"sync/atomic"
	"time"
	"unique"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/schedule"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/wait"
)

// holdingKey names one owner and one lock.
type ownerKey struct {
	lock   string
	format unique.Handle[string] // takes half of the memory of a string
	thread int64
}

// holding is all that this client knows about one owner and one lock, in all modes. It exists while
// the owner holds the lock, a call works on it, or a request of it is in doubt.
type ownerState struct {
	lock   *Lock // the one that it was made for; others of the same key and format use it too
	thread int64 // of the owner

	// Guarded by engine.mu.

	// The request slot. Requests that set an owner's count or lease run one after the other: the
	// count to set is known only when the request before is final. busy says that a call has the
	// slot, and slotQueue is the calls that wait for it.
	requestQueue  []chan struct{}
	requestLocked bool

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
	aliveFor   time.Duration
	holds      []*Hold
	inline     [1]*Hold // the memory of holds, as long as there is one at most
	record     lease.Record
	renewal    renewal
	unresolved atomic.Pointer[unresolvedSet] // nil when nothing is in doubt, which can be read without the mutex
	place      schedule.Place[*ownerState]   // in Engine.watchdog and Engine.hashSlots
}

// refHoldingLocked finds or makes the holding of an owner. The caller must call unrefHoldingLocked.
//
// When a lock is passed on, the new owner gets the thread id of the old one. If a call still names
// the old one, it must not enter the new hold: so it acts for [ownership.Owner.Past], which has a
// thread id of its own.
func (e *Engine) refOwnerLocked(l *Lock, id ownership.Owner) *ownerState {
	o := e.ownerStates.get(l, id.Thread)
	if past, fresh := id.Past(); fresh && (o == nil || o.passes != id.Passes) {
		if o != nil || e.ownerStates.get(l, past.Thread) != nil {
			return e.refOwnerLocked(l, past)
		}
	}
	return e.refThreadLocked(l, id)
}

// refThreadLocked is refHoldingLocked for what Redis has of a thread id, whoever has that id now. A
// release sets the count of its present holds.
func (e *Engine) refThreadLocked(l *Lock, id ownership.Owner) *ownerState {
	o := e.ownerStates.get(l, id.Thread)
	if o == nil {
		o = &ownerState{lock: l, thread: id.Thread, passes: id.Passes}
		o.holds = o.inline[:0]
		e.ownerStates.add(o)
	}
	o.users++
	return o
}

func (e *Engine) unrefOwnerLocked(o *ownerState) {
	o.users--
	e.dropIfUnusedLocked(o)
}

func (e *Engine) dropIfUnusedLocked(o *ownerState) {
	if o.users > 0 || o.requestLocked || len(o.holds) > 0 || o.inDoubt() {
		return
	}
	if !o.dropped { // the owner can have another holding since
		o.dropped = true
		e.fairHeld.forgetLocked(o)
		e.ownerStates.remove(o)
	}
}

// Place is for the schedule.
func (o *ownerState) Place() *schedule.Place[*ownerState] { return &o.place }

func (o *ownerState) key() ownerKey { return ownerKey{o.lock.Key, o.lock.Kind.FormatID, o.thread} }

func (o *ownerState) owner() ownership.Owner {
	return ownership.Owner{Client: o.lock.Engine.session.ID, Thread: o.thread}
}

// countLocked is how many holds of a mode the owner has here.
func (o *ownerState) countLocked(m lease.Mode) int {
	count := 0
	for _, hold := range o.holds {
		if hold.mode() == m {
			count++
		}
	}
	return count
}

// leaseLeftLocked is the lease that a request must set now to keep the holds of a mode. For shared
// holds it is the longest that is left, without the hold that is given. For exclusive holds it is
// the last lease that was set.
func (o *ownerState) leaseLeftLocked(m lease.Mode, now clock.Instant, without *Hold) time.Duration {
	switch {
	case m == lease.Exclusive && o.lock.Kind.KeepsLease:
		return max(o.lease, o.record.ValidUntil(m).Sub(now))
	case m == lease.Exclusive:
		return o.lease
	}
	var longest time.Duration
	for _, hold := range o.holds {
		if hold.mode() == m && hold != without {
			longest = max(longest, hold.LeaseEnd().Sub(now))
			if hold.watchedAt(now) { // a longer lease may have postponed its renewal
				longest = max(longest, o.lock.Engine.cfg.LockWatchdogTimeout)
			}
		}
	}
	return longest
}

// trustEndsLocked is when the trust in the owner's holds ends, in the mode where it ends first.
func (o *ownerState) validUntilLocked() (until clock.Instant) {
	for i, hold := range o.holds {
		if end := o.record.ValidUntil(hold.mode()); i == 0 || end < until {
			until = end
		}
	}
	return until
}

// serverForgetsLocked is when the server has nothing of the owner any more, if nobody releases or
// renews it.
func (o *ownerState) expiresOnServerLocked(aliveFor time.Duration) clock.Instant {
	e := o.lock.Engine
	return max(o.lastLeaseEnd, e.now().Add(max(aliveFor, e.cfg.LockWatchdogTimeout))) // a renewal may have set that lease
}

// trustEnd is when the trust ends in a lease that a request sent at sent has set.
func (e *Engine) validityEnd(sent clock.Instant, lease time.Duration) clock.Instant {
	return sent.Add(e.cfg.Trust(lease))
}

// setHoldsLocked sets fewer holds. Without any there is no trust, and no event in the schedule.
func (e *Engine) setHoldsLocked(o *ownerState, holds []*Hold) {
	o.holds = holds
	if len(holds) == 0 {
		o.renewal = renewal{}
		if e.watchdog.RemoveLocked(o) {
			e.hashSlots.Remove(o.lock.HashSlot, o)
		}
		e.dropIfUnusedLocked(o)
		if e.session.StateLocked() == session.Draining { // some may have waited only by right of this hold
			e.waiters.WakeLocked(func(string) bool { return true })
		}
	} else {
		e.scheduleLocked(o) // the trust in a lost hold would wake the watchdog again and again
	}
	e.session.WakeDrainLocked()
}
