package engine

import (
	"fmt"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/lifetime"
)

// This file ends a nested hold with its own fixed lease or WithMaxHold, although the hold around it
// keeps the lock in Redis. Without that hold, the lease would end too, and let the next caller in.

// ownEndsLocked yields the holds inside the owner's first exclusive hold, each with the time at
// which its own lease ends it. A hold lasts as long as the later holds of its mode, which may be
// inside it. So the time is clock.Never if that hold or a later one is renewed without a limit of
// its own. After such a limit, the last renewal would last for at most one watchdog timeout.
func (o *ownerState) ownEndsLocked(yield func(*Hold, clock.Instant) bool) {
	outer := slices.IndexFunc(o.holds, (*Hold).isExclusive)
	if outer < 0 {
		return
	}
	var ends [2]clock.Instant // by lease.Mode
	for _, hold := range slices.Backward(o.holds[outer+1:]) {
		m := hold.mode()
		ends[m] = max(ends[m], hold.fixedUntil)
		if hold.ownLimit {
			ends[m] = max(ends[m], hold.renewUntil.Add(o.lock.Engine.cfg.LockWatchdogTimeout))
		} else if hold.watched {
			ends[m] = clock.Never
		}
		if !yield(hold, ends[m]) {
			return
		}
	}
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
