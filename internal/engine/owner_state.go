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

// ownerKey identifies an owner state by the lock's key, the lock's storage format and the owner's
// thread id.
type ownerKey struct {
	lock   string
	format unique.Handle[string] // interned, because a handle is half the size of a string header
	thread int64
}

// ownerState stores everything that this client knows about one owner of one lock, for both
// exclusive and shared holds. It exists while the owner holds the lock, while a call uses it, and
// while one of the owner's requests is unresolved.
type ownerState struct {
	// lock is the Lock through which the state was created. Other Lock values with the same key and
	// format share the state.
	lock   *Lock
	thread int64 // the thread id that identifies the owner within this client

	// The client's mutex guards the fields below.

	// These two fields form the request lock, which serialises the requests that set the owner's
	// hold count or lease. A request can compute the new count only after the previous request's
	// outcome is known.
	requestQueue  []chan struct{} // has one channel for each call that waits for the request lock
	requestLocked bool            // true while a call or the resolver has the request lock

	dropped bool // true once the state has been removed from Engine.ownerStates
	fresh   bool // true if the latest call generated this owner, and did not get it from its caller
	noted   bool // true once any hold of this owner has stored a note in Redis
	changed bool // true once a request other than a renewal has set a lease while holds existed

	// losses counts, for each lease.Mode, the replies that showed the owner's holds missing in
	// Redis. Unlock compares the counter before and after its release; see sawLossLocked.
	losses [2]uint8
	// passes counts the local hand-offs, which give the lock to a waiter without a request. The new
	// owner keeps the thread id, so only this counter tells it from its predecessors.
	passes uint32
	users  int32 // counts the calls that reference this state and keep it from being dropped

	// handOffs counts the consecutive hand-offs in this client's current turn with the lock.
	// Hand-offs skip the waiters of other processes, so a turn is bounded, except for a fair lock.
	handOffs int32
	// turnBegan is the arrival time of the reply that granted the lock to this client and so
	// started its current turn.
	turnBegan clock.Instant

	waiters wait.Owner[*acquisition] // tracks the owner's calls that are in this client's wait queues

	// lease is the duration that was last set for the exclusive holds. A release that leaves holds
	// sets this lease again.
	lease time.Duration
	// lastLeaseEnd is the latest expiry of any lease that the owner has requested, whether or not
	// the request is known to have succeeded.
	lastLeaseEnd clock.Instant
	// keepUntil is the earliest time at which a release may free the lock, as set by the MinHold
	// option. It is 0 if there is no minimum.
	keepUntil clock.Instant
	// aliveFor is how long other clients treat the owner's entry in the fair queue as a live
	// waiter. It is 0 if the owner is not in a fair queue.
	aliveFor time.Duration

	holds   []*Hold      // the owner's live holds, oldest first
	inline  [1]*Hold     // backs the holds slice, so that a single hold needs no extra allocation
	record  lease.Record // tracks the hold counts that Redis may have, and how long they are valid
	renewal renewal      // tracks the watchdog's next renewal of the holds

	// unresolved points to the owner's unresolved requests, and is nil if there are none. It is
	// atomic so that it can be tested for nil without the mutex.
	unresolved atomic.Pointer[unresolvedSet]
	// place stores the state's position in Engine.watchdog and Engine.hashSlots.
	place schedule.Place[*ownerState]
}

// refOwnerLocked finds or creates the state of owner id for lock l, and takes a reference to it.
// The caller must call unrefOwnerLocked.
//
// After a local hand-off, the new owner has the previous owner's thread id. A call that still names
// the previous owner must not re-enter the new owner's hold. Such a call therefore gets the state
// of [ownership.Owner.Past], which has a different thread id.
func (e *Engine) refOwnerLocked(l *Lock, id ownership.Owner) *ownerState {
	o := e.ownerStates.get(l, id.Thread)
	if past, fresh := id.Past(); fresh && (o == nil || o.passes != id.Passes) {
		if o != nil || e.ownerStates.get(l, past.Thread) != nil {
			return e.refOwnerLocked(l, past)
		}
	}
	return e.refThreadLocked(l, id)
}

// refThreadLocked finds or creates the state for id's thread id, and takes a reference to it.
// Unlike refOwnerLocked, it ignores local hand-offs. A clean-up needs that: Redis knows only the
// thread id, so a release must set the hold count of the owner that has this id now.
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

// unrefOwnerLocked releases a reference to an owner state, and drops the state if it is now unused.
func (e *Engine) unrefOwnerLocked(o *ownerState) {
	o.users--
	e.dropIfUnusedLocked(o)
}

// dropIfUnusedLocked removes an owner state from the engine, unless the state is still referenced
// by a call, or has holds, unresolved requests or a taken request lock.
func (e *Engine) dropIfUnusedLocked(o *ownerState) {
	if o.users > 0 || o.requestLocked || len(o.holds) > 0 || o.inDoubt() {
		return
	}
	if o.dropped {
		return // a second removal could delete a newer state of the same owner
	}
	o.dropped = true
	e.fairHeld.forgetLocked(o)
	e.ownerStates.remove(o)
}

// Place returns the field in which package schedule stores the owner state's position.
func (o *ownerState) Place() *schedule.Place[*ownerState] { return &o.place }

func (o *ownerState) key() ownerKey { return ownerKey{o.lock.Key, o.lock.Kind.FormatID, o.thread} }

// owner returns the owner as Redis knows it: the client id and the thread id.
func (o *ownerState) owner() ownership.Owner {
	return ownership.Owner{Client: o.lock.Engine.session.ID, Thread: o.thread}
}

// countLocked returns the number of the owner's live holds in mode m.
func (o *ownerState) countLocked(m lease.Mode) int {
	count := 0
	for _, hold := range o.holds {
		if hold.mode() == m {
			count++
		}
	}
	return count
}

// leaseLeftLocked returns the lease that a request must set now to preserve the owner's holds in
// mode m. For exclusive holds, that is the last lease that was set, or the remaining validity if
// that is longer and the kind has KeepsLease. For shared holds, it is the longest remaining lease
// of any hold other than except, which may be nil.
func (o *ownerState) leaseLeftLocked(m lease.Mode, now clock.Instant, except *Hold) time.Duration {
	switch {
	case m == lease.Exclusive && o.lock.Kind.KeepsLease:
		return max(o.lease, o.record.ValidUntil(m).Sub(now))
	case m == lease.Exclusive:
		return o.lease
	}
	var longest time.Duration
	for _, hold := range o.holds {
		if hold.mode() == m && hold != except {
			longest = max(longest, hold.LeaseEnd().Sub(now))
			// Give a hold that the watchdog renews a full watchdog timeout, because another hold's
			// longer lease may have postponed its renewal.
			if hold.watchedAt(now) {
				longest = max(longest, o.lock.Engine.cfg.LockWatchdogTimeout)
			}
		}
	}
	return longest
}

// validUntilLocked returns the earliest time at which the validity of any of the owner's holds
// expires. It returns 0 if the owner has no holds.
func (o *ownerState) validUntilLocked() (until clock.Instant) {
	for i, hold := range o.holds {
		if end := o.record.ValidUntil(hold.mode()); i == 0 || end < until {
			until = end
		}
	}
	return until
}

// expiresOnServerLocked returns the time by which the owner's state in Redis has expired, if no
// further request releases or renews it. aliveFor is the lifetime of the owner's entry in the fair
// queue, or 0 if it has no entry.
func (o *ownerState) expiresOnServerLocked(aliveFor time.Duration) clock.Instant {
	e := o.lock.Engine
	// lastLeaseEnd does not cover renewals, so assume that a renewal has set its lease just now.
	return max(o.lastLeaseEnd, e.now().Add(max(aliveFor, e.cfg.LockWatchdogTimeout)))
}

// validityEnd returns the time until which the client may rely on a lease: the lease minus a margin
// for clock drift, counted from sent, the send time of the request that set the lease.
func (e *Engine) validityEnd(sent clock.Instant, lease time.Duration) clock.Instant {
	return sent.Add(e.cfg.Trust(lease))
}

// setHoldsLocked replaces the owner's holds with those that remain after a release or a loss. If
// none remains, it removes the owner from the watchdog's schedule.
func (e *Engine) setHoldsLocked(o *ownerState, holds []*Hold) {
	o.holds = holds
	if len(holds) == 0 {
		o.renewal = renewal{}
		wasScheduled := e.watchdog.RemoveLocked(o)
		if wasScheduled {
			e.hashSlots.Remove(o.lock.HashSlot, o)
		}
		e.dropIfUnusedLocked(o)
		// During a drain, a call may keep waiting only if it is nested in a live hold. Wake all
		// waiters, so that those that depended on this owner's holds notice that they must stop.
		if e.session.StateLocked() == session.Draining {
			e.waiters.WakeLocked(func(string) bool { return true })
		}
	} else {
		// Reschedule, or the expired validity of a lost hold would keep waking the watchdog.
		e.scheduleLocked(o)
	}
	e.session.WakeDrainLocked()
}
