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
// hold keeps the lock in Redis. The nested hold thus ends as it would without an outer hold.

// nestedHoldExpiriesLocked yields each hold that is nested in the owner's first exclusive hold,
// with its expiry. A hold lasts at least as long as the later holds of its mode, which may be
// nested in it. Read holds that other goroutines took in parallel are not nested in it, and do not
// count.
func (o *ownerState) nestedHoldExpiriesLocked(yield func(*Hold, clock.Instant) bool) {
	outer := slices.IndexFunc(o.holds, (*Hold).isExclusive)
	if outer < 0 {
		return
	}
	var laterEnds [2]clock.Instant                     // by lease.HoldMode, the latest end without a reentry.Call
	innerEnds := make(map[*reentry.Call]clock.Instant) // the latest end of reads nested in a call; nil: any
	for _, hold := range slices.Backward(o.holds[outer+1:]) {
		end := max(hold.expiryIfOnlyHoldLocked(), laterEnds[hold.mode()])
		call := hold.reentryCallOfReadLocked()
		if !hold.isExclusive() {
			end = max(end, innerEnds[call])
		}
		if call == nil {
			laterEnds[hold.mode()] = end
		}
		for ; call != nil; call = call.EnclosingCall() {
			innerEnds[call.EnclosingCall()] = max(innerEnds[call.EnclosingCall()], end)
		}
		if !yield(hold, end) {
			return
		}
	}
}

// expiryIfOnlyHoldLocked returns when h would expire if it were its owner's only hold. A renewed
// hold never expires, unless it has a WithMaxHold. Then it lasts one watchdog timeout past that
// limit.
func (h *Hold) expiryIfOnlyHoldLocked() clock.Instant {
	switch {
	case h.hasMaxHoldOption:
		return max(h.fixedLeaseEnd, h.renewUntil.Add(h.lock.Engine.cfg.LockWatchdogTimeout))
	case h.wantsRenewal:
		return clock.Never
	default:
		return h.fixedLeaseEnd
	}
}

// reentryCallOfReadLocked returns the re-entering call that took the read hold h. It returns nil
// for an exclusive hold, and for a hold without a claim.
func (h *Hold) reentryCallOfReadLocked() *reentry.Call {
	if h.isExclusive() {
		return nil
	}
	return h.lock.Engine.holdIndex.reentryClaims[h].Call()
}

// isParallelReadToLocked reports whether the read holds h and earlier were taken side by side under
// one outer hold. If so, h is certainly not nested in the other read hold.
func (h *Hold) isParallelReadToLocked(earlier *Hold) bool {
	call, earlierCall := h.reentryCallOfReadLocked(), earlier.reentryCallOfReadLocked()
	return call != nil && earlierCall != nil && !call.DescendsFrom(earlierCall)
}

// nestedLeaseExpiredLocked reports whether a re-entry's own fixed lease expired before the reply
// arrived. The owner's ledger can't tell, because it tracks only the lease shared with outer holds.
func (a *acquisition) nestedLeaseExpiredLocked(sent, now clock.Instant) bool {
	return a.params.Lease > 0 && a.ownerState.holdCountLocked(lease.Exclusive) > 0 &&
		now >= a.engine.leaseValidityEnd(sent, max(a.params.Lease, a.params.MinHold))
}

// expiryOfHoldLocked returns when the hold expires unless it is renewed.
func (o *ownerState) expiryOfHoldLocked(hold *Hold) clock.Instant {
	end := o.leaseLedger.ValidUntil(hold.mode())
	for nested, own := range o.nestedHoldExpiriesLocked {
		if nested == hold {
			return min(end, own)
		}
	}
	return end
}

// nextHoldExpiryLocked returns the earliest expiry among the owner's holds. If a nested hold
// expires first, before the lock does, the function also returns that hold.
func (o *ownerState) nextHoldExpiryLocked() (end clock.Instant, nested *Hold) {
	end = o.earliestValidityEndLocked()
	for hold, own := range o.nestedHoldExpiriesLocked {
		if own < end {
			end, nested = own, hold
		}
	}
	return end, nested
}

// expireNestedHoldsLocked marks each nested hold as lost if its own lease has ended.
func (e *Engine) expireNestedHoldsLocked(o *ownerState, now clock.Instant) {
	for len(o.holds) > 1 {
		end, nested := o.nextHoldExpiryLocked()
		if nested == nil || now < end {
			return
		}
		if nested.isExclusive() { // the release of the expired hold must not restart the lease
			o.lastExclusiveLease = minRemainingLease
			o.leaseChosenByCaller = true
		}
		if !nested.wantsRenewal { // the renewals of other holds overwrite the lease that events report
			nested.Lease = min(nested.Lease, nested.fixedLeaseEnd.Sub(nested.HeldSince))
		}
		e.unblockNextReentryLaterLocked(nested)
		why := fmt.Errorf("%w; only this nested hold has ended, and the outer hold still has the lock",
			lifetime.ExpiryErr(nil, nested.wantsRenewal, !nested.wantsRenewal))
		e.markHoldsLostLocked(o, why, func(hold *Hold) bool { return hold == nested })
	}
}

// unblockNextReentryLaterLocked lets the next goroutine re-enter the lock a little after a nested
// hold has expired. The delay is the lease's margin for clock drift. So the expired hold's work has
// as long to stop as it would have before Redis frees an expired lock.
func (e *Engine) unblockNextReentryLaterLocked(hold *Hold) {
	if claim := e.holdIndex.reentryClaims[hold]; claim != nil {
		delete(e.holdIndex.reentryClaims, hold)
		time.AfterFunc(hold.Lease-e.cfg.Trust(hold.Lease), claim.LeaveQueues)
	}
}
