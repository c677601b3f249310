package engine

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
)

// scheduleLocked tells the watchdog the time of a holding's next event: its renewal, or the end of
// its validity.
func (e *Engine) scheduleLocked(h *holding) {
	if len(h.holds) == 0 {
		return
	}
	at := h.trustEndsLocked()
	if r := &h.renewal; r.state == planned {
		at = min(at, r.due)
	}
	if e.watchdog.ScheduleLocked(h, at) {
		e.hashSlots.Add(h.lock.HashSlot, h)
	}
}

// planLocked schedules the renewal of a lease that a request sent at sent has set.
//
// The owner's holds of the other mode can end before the lease, and are renewed by the same
// request.
func (e *Engine) planLocked(h *holding, sent clock.Instant, lease time.Duration) {
	if end := h.trustEndsLocked(); end < e.trustEnd(sent, lease) {
		lease = end.Sub(sent)
	}
	r := &h.renewal
	r.failures, r.lastErr, r.hurried = 0, nil, false
	if r.purpose == asCheck && !h.stillNeedsCheckLocked(sent) {
		r.purpose = asRoutine
	}
	due := sent.Add(lifetime.RenewAfter(e.cfg, lease, e.cfg.Trust(lease)))
	if r.purpose == asCheck {
		r.planBy(due)
	} else {
		r.planAt(due)
	}
	e.scheduleLocked(h)
}

// renewSoonLocked plans another try of a renewal or a check, with back-off.
func (e *Engine) renewSoonLocked(h *holding) {
	r, now := &h.renewal, e.now()
	pause := lifetime.RetryAfter(e.cfg, int(r.failures), h.trustEndsLocked().Sub(now))
	r.hurried = pause < e.cfg.LockWatchdogTimeout/30
	r.planBy(now.Add(pause)) // a shorter lease may have been set meanwhile
	e.scheduleLocked(h)
}

// watchedLocked says whether the watchdog renews any hold of the holding.
func (h *holding) watchedLocked(now clock.Instant) bool {
	return slices.ContainsFunc(h.holds, func(hold *Hold) bool { return hold.watchedAt(now) })
}

// watchedAt says whether the watchdog renews the hold at a given time.
func (h *Hold) watchedAt(now clock.Instant) bool {
	return h.watched && (h.renewUntil == 0 || now < h.renewUntil)
}

// limitedBy says whether MaxHold has ended the renewal of the hold by a time.
func (h *Hold) limitedBy(t clock.Instant) bool { return h.watched && !h.watchedAt(t) }

// handleDue ends the holds whose validity is over, and starts the due renewals and checks in
// goroutines of their own.
func (e *Engine) handleDue() {
	todo := e.dueNow(e.now())
	for _, batches := range e.batches(todo.renew) {
		e.session.Go(func() { e.renewAll(batches) })
	}
	if len(todo.check) > 0 {
		e.session.Go(func() { e.checkLeases(todo.check) })
	}
}

// group is what one script can renew: locks of one format, and on a cluster of one hash slot.
type group struct {
	format   string
	hashSlot uint16
}

func (e *Engine) groupOfLocked(h *holding) group {
	g := group{format: h.lock.Kind.Format}
	if e.hashSlots != nil {
		g.hashSlot = h.lock.HashSlot
	}
	return g
}

// dueWork is what the watchdog has to do now.
type dueWork struct {
	renew map[group][]*holding
	check []*holding // their leases on the server must be read
}

// checkIfExtendedLocked is for a renewal that serves as a check. That renewal proves only the
// watchdog's lease, so a longer lease must be read as well.
func (todo *dueWork) checkIfExtendedLocked(h *holding, now clock.Instant) {
	extended := func(hold *Hold) bool {
		return h.record.Until(hold.mode()).Sub(now) > h.lock.Engine.cfg.LockWatchdogTimeout
	}
	if h.renewal.purpose == asCheck && slices.ContainsFunc(h.holds, extended) {
		todo.check = append(todo.check, h)
	}
}

// dueNow ends the holds whose time is over, and marks the holdings that must be renewed now.
func (e *Engine) dueNow(now clock.Instant) dueWork {
	todo := dueWork{renew: make(map[group][]*holding)}
	for more := true; more; {
		e.mu.Lock()
		more = e.eventsLocked(now, &todo)
		e.mu.Unlock()
	}
	for g := range todo.renew {
		for from, more := 0, true; more; from += session.HoldsAtOnce {
			e.mu.Lock()
			more = e.addNearbyLocked(now, g, &todo, from)
			e.mu.Unlock()
		}
	}
	return todo
}

// eventsLocked adds a bounded number of due holdings to todo, and reports whether more may be due.
// It includes renewals that are due soon, so that holds acquired one after the other share a
// script.
func (e *Engine) eventsLocked(now clock.Instant, todo *dueWork) (more bool) {
	soon := now.Add(e.cfg.LockWatchdogTimeout / 60)
	for range session.HoldsAtOnce {
		h, _, found := e.watchdog.FirstLocked()
		if !found {
			return false
		}
		switch r := &h.renewal; {
		case now >= h.trustEndsLocked():
			e.loseExpiredLocked(h, now)
		case !r.isDue(now, soon):
			return false
		case !h.watchedLocked(now):
			r.step(stepSkip)
			if r.purpose == asCheck {
				todo.check = append(todo.check, h)
			}
		default:
			r.step(stepSend)
			g := e.groupOfLocked(h)
			todo.renew[g] = append(todo.renew[g], h)
			todo.checkIfExtendedLocked(h, now)
		}
		e.scheduleLocked(h)
	}
	return true
}

// addNearbyLocked renews further holdings of a hash slot early, because a script goes to that hash
// slot in any case. It takes the holdings that have waited for half of their usual time. So each
// hash slot costs one script in a third of the watchdog timeout, whenever its locks were acquired.
// Otherwise a hundred thousand holds would cost about as many scripts.
//
// It visits a bounded number of holdings from the index from, and reports whether more are left.
func (e *Engine) addNearbyLocked(now clock.Instant, g group, todo *dueWork, from int) (more bool) {
	soon := now.Add(e.cfg.LockWatchdogTimeout / 6)
	inSlot := e.hashSlots[g.hashSlot]
	to := min(from+session.HoldsAtOnce, len(inSlot))
	for _, h := range inSlot[min(from, to):to] {
		r := &h.renewal
		waits := r.state == planned && r.failures == 0 // after a failure it has a back-off of its own
		if waits && r.due < soon && h.watchedLocked(now) && e.groupOfLocked(h) == g {
			r.step(stepSend)
			todo.renew[g] = append(todo.renew[g], h)
			todo.checkIfExtendedLocked(h, now)
			e.scheduleLocked(h)
		}
	}
	return to < len(inSlot)
}
