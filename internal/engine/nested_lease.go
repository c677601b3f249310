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

// This file ends a nested hold when its own fixed lease or WithMaxHold expires, although the outer
// hold keeps the lock in Redis. Without an outer hold, Redis would then let the next caller in too.

// nestedHoldEndsLocked yields the holds that are nested in the owner's first exclusive hold, each
// with the time at which it expires. A hold lasts at least as long as the holds of its mode that
// may be nested in it: all later holds, except the read holds of sibling goroutines.
func (o *ownerState) nestedHoldEndsLocked(yield func(*Hold, clock.Instant) bool) {
	outer := slices.IndexFunc(o.holds, (*Hold).isExclusive)
	if outer < 0 {
		return
	}
	var laterEnds [2]clock.Instant                     // by lease.Mode, the latest end without a reentry.Call
	innerEnds := make(map[*reentry.Call]clock.Instant) // the latest end of reads nested in a call; nil: any
	for _, hold := range slices.Backward(o.holds[outer+1:]) {
		end := max(hold.ownLeaseEndLocked(), laterEnds[hold.mode()])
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

// ownLeaseEndLocked returns when h would expire if it were its owner's only hold. That is
// clock.Never if h is renewed and has no WithMaxHold. After a WithMaxHold, the last renewal would
// last for at most one watchdog timeout.
func (h *Hold) ownLeaseEndLocked() clock.Instant {
	switch {
	case h.hasOwnMaxHold:
		return max(h.fixedUntil, h.renewUntil.Add(h.lock.Engine.cfg.LockWatchdogTimeout))
	case h.wantsRenewal:
		return clock.Never
	default:
		return h.fixedUntil
	}
}

// readCallLocked returns the re-entering call that took the read hold h. It returns nil for an
// exclusive hold, and for a hold without a claim.
func (h *Hold) readCallLocked() *reentry.Call {
	if h.isExclusive() {
		return nil
	}
	return h.lock.Engine.holders.claims[h].Call()
}

// isSiblingOfLocked reports whether the read holds h and earlier were taken side by side under one
// outer hold, so that h is certainly not nested in earlier.
func (h *Hold) isSiblingOfLocked(earlier *Hold) bool {
	call, earlierCall := h.readCallLocked(), earlier.readCallLocked()
	return call != nil && earlierCall != nil && !call.DescendsFrom(earlierCall)
}

// nestedLeaseExpiredLocked reports whether the reply to a nested call arrived after the call's own
// lease had expired. The ledger does not show that, because it has the outer hold's lease.
func (a *acquisition) nestedLeaseExpiredLocked(sent, now clock.Instant) bool {
	return a.params.Lease > 0 && a.ownerState.countLocked(lease.Exclusive) > 0 &&
		now >= a.engine.validityEnd(sent, max(a.params.Lease, a.params.MinHold))
}

// holdEndLocked returns when the hold expires unless it is renewed.
func (o *ownerState) holdEndLocked(hold *Hold) clock.Instant {
	end := o.ledger.ValidUntil(hold.mode())
	for nested, own := range o.nestedHoldEndsLocked {
		if nested == hold {
			return min(end, own)
		}
	}
	return end
}

// nextEndLocked returns when the next of the owner's holds expires. If that hold is nested, and
// expires before the lock does, nextEndLocked also returns the hold.
func (o *ownerState) nextEndLocked() (end clock.Instant, nested *Hold) {
	end = o.validUntilLocked()
	for hold, own := range o.nestedHoldEndsLocked {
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
		if nested.isExclusive() { // the release of the expired hold must not restart the lease
			o.lease = minRemainingLease
			o.leaseChosen = true
		}
		if !nested.wantsRenewal { // the renewals of other holds overwrite the lease that events report
			nested.Lease = min(nested.Lease, nested.fixedUntil.Sub(nested.Since))
		}
		e.leaveClaimAfterMarginLocked(nested)
		why := fmt.Errorf("%w; only this nested hold has ended, and the outer hold still has the lock",
			lifetime.ExpiryErr(nil, nested.wantsRenewal, !nested.wantsRenewal))
		e.loseSomeLocked(o, why, func(hold *Hold) bool { return hold == nested })
	}
}

// leaveClaimAfterMarginLocked ends the claim of an expired nested hold after its lease's margin for
// clock drift. Other goroutines can't re-enter until then, so the hold's work has as long to stop
// as Redis would give it.
func (e *Engine) leaveClaimAfterMarginLocked(hold *Hold) {
	if claim := e.holders.claims[hold]; claim != nil {
		delete(e.holders.claims, hold)
		time.AfterFunc(hold.Lease-e.cfg.Trust(hold.Lease), claim.Leave)
	}
}
