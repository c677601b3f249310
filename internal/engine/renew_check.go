package engine

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/lua"
)

// checkSoonLocked plans a renewal for a lock that somebody else may have: it was passed on without
// a request, and may have been released by force before, or it has another master. Most holds are
// over before that. A hold with a fixed lease is only looked for.
func (e *Engine) checkSoonLocked(o *ownerState) {
	o.renewal.planAt(e.now().Add(lifetime.CheckDelay))
	o.renewal.purpose = purposeCheck
	e.scheduleLocked(o)
}

// checkHoldsLocked plans a check after a reply that makes the owner's holds doubtful.
func (e *Engine) checkHoldsLocked(o *ownerState) {
	if len(o.holds) > 0 {
		e.checkWithinLocked(o, lifetime.CheckDelay)
	}
}

// checkAgainLocked repeats a check that has shown nothing.
func (e *Engine) checkAgainLocked(o *ownerState) { e.checkWithinLocked(o, e.cfg.LockWatchdogTimeout/6) }

// checkWithinLocked plans a check. It delays no renewal that is due before.
func (e *Engine) checkWithinLocked(o *ownerState, d time.Duration) {
	o.renewal.planBy(e.now().Add(d))
	o.renewal.purpose = purposeCheck
	e.scheduleLocked(o)
}

// stillNeedsCheckLocked says whether a check is still needed after a request has succeeded. sent is
// when that request was sent.
func (o *ownerState) stillNeedsCheckLocked(sent clock.Instant) bool {
	switch r := &o.renewal; {
	case r.awaitsReply(): // the renewal is the check, and can still fail
		return true
	case !r.hasPlan(): // the check is over, or checkLeases repeats it by itself
		return false
	case sent < r.due.Add(-lifetime.CheckDelay): // the request may be older than the reason for the check
		return true
	default: // a request for one mode says nothing about the other
		return o.countLocked(lease.Exclusive) > 0 && o.countLocked(lease.Shared) > 0
	}
}

// checkLeases ends the holds that the server does not have, and keeps the validity of the others
// within their lease there. The check is repeated if it gets no reply, or if another request may
// have changed the lease meanwhile.
func (e *Engine) checkLeases(all []*ownerState) {
	for some := range slices.Chunk(all, maxPipelineLocks) {
		calls := make([]lua.Call[lua.State], len(some))
		epochs := make([]uint32, len(some))
		e.mu.Lock()
		for i, o := range some {
			calls[i], epochs[i] = o.inspectCallLocked(), o.record.Epoch()
		}
		e.mu.Unlock()
		sent := e.now()
		for i, result := range session.All(e.session, calls) {
			o := some[i]
			e.mu.Lock()
			switch {
			case len(o.holds) == 0:
			case o.record.Epoch() != epochs[i] && !o.mayChangeLocked():
				// A request came in between. The server answers, so there is no reason to wait long.
				e.checkHoldsLocked(o)
			case result.Err != nil, o.mayChangeLocked(), !o.record.Unchanged(epochs[i]):
				e.checkAgainLocked(o)
			case o.missingInLocked(result.Value): // end it now: without the mutex, the record can change
				e.loseLocked(o, goneFrom(result.Value))
			case result.Value.TTL >= 0:
				o.record.Shorten(e.validityEnd(sent, min(result.Value.TTL, config.MaxLease)))
				// The next renewal may be too late for a short lease. A long lease needs no early
				// renewal, which would bring another check, and so on without an end.
				if o.watchedLocked(sent) && result.Value.TTL <= e.cfg.LockWatchdogTimeout {
					e.renewSoonLocked(o)
				}
				e.scheduleLocked(o)
			}
			e.mu.Unlock()
		}
	}
}

// inspectCallLocked reads the owner's own fields only. If each reader of a lock read the whole
// hash, the check after a reconnection would take quadratic time.
func (o *ownerState) inspectCallLocked() lua.Call[lua.State] {
	fields := []string{o.lock.Field(o.owner())}
	for _, hold := range o.holds {
		if field := hold.lock.Field(o.owner()); !slices.Contains(fields, field) {
			fields = append(fields, field)
		}
	}
	return lua.InspectFields(o.lock.Kind.Inspect(o.lock.Key), fields...)
}

// missingInLocked says whether the server's state lacks one of the holds, in whichever mode.
func (o *ownerState) missingInLocked(state lua.State) bool {
	owner := o.owner().String()
	return slices.ContainsFunc(o.holds, func(hold *Hold) bool {
		return hold.lock.Kind.Count(state, hold.lock.Kind.Field(owner)) == 0
	})
}
