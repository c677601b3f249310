package engine

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/belief"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/lua"
)

// checkSoonLocked plans a renewal for a lock that somebody else may have: it was passed on without
// a request, and may have been released by force before, or it has another master. Most holds are
// over before that. A hold with a fixed lease is only looked for.
func (e *Engine) checkSoonLocked(h *holding) {
	h.renewal.planAt(e.now().Add(lifetime.CheckDelay))
	h.renewal.purpose = asCheck
	e.scheduleLocked(h)
}

// checkHoldsLocked plans a check after a reply that makes the owner's holds doubtful.
func (e *Engine) checkHoldsLocked(h *holding) {
	if len(h.holds) > 0 {
		e.checkWithinLocked(h, lifetime.CheckDelay)
	}
}

// checkAgainLocked repeats a check that has shown nothing.
func (e *Engine) checkAgainLocked(h *holding) { e.checkWithinLocked(h, e.cfg.LockWatchdogTimeout/6) }

// checkWithinLocked plans a check. It delays no renewal that is due before.
func (e *Engine) checkWithinLocked(h *holding, d time.Duration) {
	h.renewal.planBy(e.now().Add(d))
	h.renewal.purpose = asCheck
	e.scheduleLocked(h)
}

// stillNeedsCheckLocked says whether a check is still needed after a request has succeeded. sent is
// when that request was sent.
func (h *holding) stillNeedsCheckLocked(sent clock.Instant) bool {
	switch r := &h.renewal; {
	case r.awaitsAnswer(): // the renewal is the check, and can still fail
		return true
	case !r.hasPlan(): // the check is over, or checkLeases repeats it by itself
		return false
	case sent < r.due.Add(-lifetime.CheckDelay): // the request may be older than the reason for the check
		return true
	default: // a request for one mode says nothing about the other
		return h.countLocked(belief.Exclusive) > 0 && h.countLocked(belief.Shared) > 0
	}
}

// checkLeases ends the holds that the server does not have, and keeps the validity of the others
// within their lease there. The check is repeated if it gets no reply, or if another request may
// have changed the lease meanwhile.
func (e *Engine) checkLeases(all []*holding) {
	for some := range slices.Chunk(all, locksAtOnce) {
		calls := make([]lua.Call[lua.State], len(some))
		epochs := make([]uint32, len(some))
		e.mu.Lock()
		for i, h := range some {
			calls[i], epochs[i] = h.inspectCallLocked(), h.record.Epoch()
		}
		e.mu.Unlock()
		sent := e.now()
		for i, answer := range session.All(e.session, calls) {
			h := some[i]
			e.mu.Lock()
			switch {
			case len(h.holds) == 0:
			case h.record.Epoch() != epochs[i] && !h.mayChangeLocked():
				// A request came in between. The server answers, so there is no reason to wait long.
				e.checkHoldsLocked(h)
			case answer.Err != nil, h.mayChangeLocked(), !h.record.Unchanged(epochs[i]):
				e.checkAgainLocked(h)
			case h.missingInLocked(answer.Value): // end it now: without the mutex, the record can change
				e.loseLocked(h, goneFrom(answer.Value))
			case answer.Value.TTL >= 0:
				h.record.Limit(e.trustEnd(sent, min(answer.Value.TTL, config.MaxLease)))
				// The next renewal may be too late for a short lease. A long lease needs no early
				// renewal, which would bring another check, and so on without an end.
				if h.watchedLocked(sent) && answer.Value.TTL <= e.cfg.LockWatchdogTimeout {
					e.renewSoonLocked(h)
				}
				e.scheduleLocked(h)
			}
			e.mu.Unlock()
		}
	}
}

// inspectCallLocked reads the owner's own fields only. If each reader of a lock read the whole
// hash, the check after a reconnection would take quadratic time.
func (h *holding) inspectCallLocked() lua.Call[lua.State] {
	fields := []string{h.lock.Field(h.owner())}
	for _, hold := range h.holds {
		if field := hold.lock.Field(h.owner()); !slices.Contains(fields, field) {
			fields = append(fields, field)
		}
	}
	return lua.InspectFields(h.lock.Kind.Inspect(h.lock.Key), fields...)
}

// missingInLocked says whether the server's state lacks one of the holds, in whichever mode.
func (h *holding) missingInLocked(state lua.State) bool {
	owner := h.owner().String()
	return slices.ContainsFunc(h.holds, func(hold *Hold) bool {
		return hold.lock.Kind.Count(state, hold.lock.Kind.Field(owner)) == 0
	})
}
