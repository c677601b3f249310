package engine

import (
	"fmt"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/reentry"
)

// This file ends a nested hold with its own fixed lease or WithMaxHold, although the hold around it
// keeps the lock in Redis. Without that hold, the lease would end too, and let the next caller in.

// ownEndsLocked yields the holds inside the owner's first exclusive hold, each with the time at
// which its own lease ends it. A hold lasts as long as the holds of its mode that may be inside it.
// Those are all later holds, except for the reads of its siblings.
func (o *ownerState) ownEndsLocked(yield func(*Hold, clock.Instant) bool) {
	outer := slices.IndexFunc(o.holds, (*Hold).isExclusive)
	if outer < 0 {
		return
	}
	var laterEnds [2]clock.Instant                     // by lease.Mode, of the holds without a reentry.Call
	innerEnds := make(map[*reentry.Call]clock.Instant) // of the reads inside a call; nil: of all reads
	for _, hold := range slices.Backward(o.holds[outer+1:]) {
		end := max(hold.ownEndLocked(), laterEnds[hold.mode()])
		call := hold.readCallLocked()
		if !hold.isExclusive() {
			end = max(end, innerEnds[call])
		}
		if call == nil {
			laterEnds[hold.mode()] = end
		}
		for ; call != nil; call = call.Outer() {
			innerEnds[call.Outer()] = max(innerEnds[call.Outer()], end)
		}
		if !yield(hold, end) {
			return
		}
	}
}

// ownEndLocked returns when h would expire if it were its owner's only hold. That is clock.Never if
// h is renewed without a limit of its own. After such a limit, the last renewal would last for at
// most one watchdog timeout.
func (h *Hold) ownEndLocked() clock.Instant {
	switch {
	case h.ownLimit:
		return max(h.fixedUntil, h.renewUntil.Add(h.lock.Engine.cfg.LockWatchdogTimeout))
	case h.watched:
		return clock.Never
	default:
		return h.fixedUntil
	}
}

// readCallLocked returns the call of a read hold that has an entry, and nil for any other hold.
func (h *Hold) readCallLocked() *reentry.Call {
	if h.isExclusive() {
		return nil
	}
	return h.lock.Engine.holders.entries[h].Call()
}

// isSiblingOfLocked reports whether the read hold h is known not to be inside the earlier read.
func (h *Hold) isSiblingOfLocked(earlier *Hold) bool {
	call, earlierCall := h.readCallLocked(), earlier.readCallLocked()
	return call != nil && earlierCall != nil && !call.DescendsFrom(earlierCall)
}

// nestedLeaseExpiredLocked reports whether the reply to a nested call has outlasted the call's own
// lease. The ledger does not show that, because it has the lease of the outer hold.
func (a *acquisition) nestedLeaseExpiredLocked(sent, now clock.Instant) bool {
	return a.params.Lease > 0 && a.ownerState.countLocked(lease.Exclusive) > 0 &&
		now >= a.engine.validityEnd(sent, max(a.params.Lease, a.params.MinHold))
}

// endOfLocked returns when the hold expires unless it is renewed.
func (o *ownerState) endOfLocked(hold *Hold) clock.Instant {
	end := o.ledger.ValidUntil(hold.mode())
	for nested, own := range o.ownEndsLocked {
		if nested == hold {
			return min(end, own)
		}
	}
	return end
}

// nextEndLocked returns when the next of the owner's holds expires. If that is the own end of a
// nested hold, it also returns that hold.
func (o *ownerState) nextEndLocked() (end clock.Instant, nested *Hold) {
	end = o.validUntilLocked()
	for hold, own := range o.ownEndsLocked {
		if own < end {
			end, nested = own, hold
		}
	}
	return end, nested
}

// loseExpiredNestedLocked marks the nested holds as lost whose own lease has ended by now.
func (e *Engine) loseExpiredNestedLocked(o *ownerState, now clock.Instant) {
	for len(o.holds) > 1 {
		end, nested := o.nextEndLocked()
		if nested == nil || now < end {
			return
		}
		if nested.isExclusive() { // its release must not start the lease anew
			o.lease = shortestRest
			o.leaseChosen = true
		}
		if !nested.watched { // the renewals of other holds overwrite the lease that events report
			nested.Lease = min(nested.Lease, nested.fixedUntil.Sub(nested.Since))
		}
		e.leaveEntryAfterMarginLocked(nested)
		why := fmt.Errorf("%w; only this nested hold has ended, and the outer hold still has the lock",
			lifetime.Expired(nil, nested.watched, !nested.watched))
		e.loseSomeLocked(o, why, func(hold *Hold) bool { return hold == nested })
	}
}

// leaveEntryAfterMarginLocked keeps the siblings of an expired hold out for the drift margin of its
// lease. The work under that hold then has as long to stop as Redis would give it.
func (e *Engine) leaveEntryAfterMarginLocked(hold *Hold) {
	if entry := e.holders.entries[hold]; entry != nil {
		delete(e.holders.entries, hold)
		time.AfterFunc(hold.Lease-e.cfg.Trust(hold.Lease), entry.Leave)
	}
}
