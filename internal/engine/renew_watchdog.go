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
func (e *Engine) scheduleLocked(o *ownerState) {
	if len(o.holds) == 0 {
		return
	}
	at := o.validUntilLocked()
	if r := &o.renewal; r.state == renewalPlanned {
		at = min(at, r.due)
	}
	if e.watchdog.ScheduleLocked(o, at) {
		e.hashSlots.Add(o.lock.HashSlot, o)
	}
}

// planLocked schedules the renewal of a lease that a request sent at sent has set.
//
// The owner's holds of the other mode can end before the lease, and are renewed by the same
// request.
func (e *Engine) planLocked(o *ownerState, sent clock.Instant, lease time.Duration) {
	if end := o.validUntilLocked(); end < e.validityEnd(sent, lease) {
		lease = end.Sub(sent)
	}
	r := &o.renewal
	r.failures, r.lastErr, r.hurried = 0, nil, false
	if r.purpose == purposeCheck && !o.stillNeedsCheckLocked(sent) {
		r.purpose = purposeRoutine
	}
	due := sent.Add(lifetime.RenewAfter(e.cfg, lease, e.cfg.Trust(lease)))
	if r.purpose == purposeCheck {
		r.planBy(due)
	} else {
		r.planAt(due)
	}
	e.scheduleLocked(o)
}

// renewSoonLocked plans another try of a renewal or a check, with back-off.
func (e *Engine) renewSoonLocked(o *ownerState) {
	r, now := &o.renewal, e.now()
	pause := lifetime.RetryAfter(e.cfg, int(r.failures), o.validUntilLocked().Sub(now))
	r.hurried = pause < e.cfg.LockWatchdogTimeout/30
	r.planBy(now.Add(pause)) // a shorter lease may have been set meanwhile
	e.scheduleLocked(o)
}

// watchedLocked says whether the watchdog renews any hold of the holding.
func (o *ownerState) watchedLocked(now clock.Instant) bool {
	return slices.ContainsFunc(o.holds, func(hold *Hold) bool { return hold.watchedAt(now) })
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

func (e *Engine) groupOfLocked(o *ownerState) group {
	g := group{format: o.lock.Kind.Format}
	if e.hashSlots != nil {
		g.hashSlot = o.lock.HashSlot
	}
	return g
}

// dueWork is what the watchdog has to do now.
type dueWork struct {
	renew map[group][]*ownerState
	check []*ownerState // their leases on the server must be read
}

// checkIfExtendedLocked is for a renewal that serves as a check. That renewal proves only the
// watchdog's lease, so a longer lease must be read as well.
func (todo *dueWork) checkIfExtendedLocked(o *ownerState, now clock.Instant) {
	extended := func(hold *Hold) bool {
		return o.record.ValidUntil(hold.mode()).Sub(now) > o.lock.Engine.cfg.LockWatchdogTimeout
	}
	if o.renewal.purpose == purposeCheck && slices.ContainsFunc(o.holds, extended) {
		todo.check = append(todo.check, o)
	}
}

// dueNow ends the holds whose time is over, and marks the holdings that must be renewed now.
func (e *Engine) dueNow(now clock.Instant) dueWork {
	todo := dueWork{renew: make(map[group][]*ownerState)}
	for more := true; more; {
		e.mu.Lock()
		more = e.eventsLocked(now, &todo)
		e.mu.Unlock()
	}
	for g := range todo.renew {
		for from, more := 0, true; more; from += session.MaxHoldsPerVisit {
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
	for range session.MaxHoldsPerVisit {
		o, _, found := e.watchdog.FirstLocked()
		if !found {
			return false
		}
		switch r := &o.renewal; {
		case now >= o.validUntilLocked():
			e.loseExpiredLocked(o, now)
		case !r.isDue(now, soon):
			return false
		case !o.watchedLocked(now):
			r.step(stepSkip)
			if r.purpose == purposeCheck {
				todo.check = append(todo.check, o)
			}
		default:
			r.step(stepSend)
			g := e.groupOfLocked(o)
			todo.renew[g] = append(todo.renew[g], o)
			todo.checkIfExtendedLocked(o, now)
		}
		e.scheduleLocked(o)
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
	inHashSlot := e.hashSlots[g.hashSlot]
	to := min(from+session.MaxHoldsPerVisit, len(inHashSlot))
	for _, o := range inHashSlot[min(from, to):to] {
		r := &o.renewal
		waits := r.state == renewalPlanned && r.failures == 0 // after a failure it has a back-off of its own
		if waits && r.due < soon && o.watchedLocked(now) && e.groupOfLocked(o) == g {
			r.step(stepSend)
			todo.renew[g] = append(todo.renew[g], o)
			todo.checkIfExtendedLocked(o, now)
			e.scheduleLocked(o)
		}
	}
	return to < len(inHashSlot)
}
