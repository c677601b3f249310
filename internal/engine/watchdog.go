package engine

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
)

// scheduleLocked puts a holding at the time of its next event, for which it wakes the watchdog.
func (e *Engine) scheduleLocked(h *holding) {
	if len(h.holds) == 0 {
		return
	}
	at := h.trustEndsLocked()
	if r := &h.renewal; r.state == planned {
		at = min(at, r.due)
	}
	if e.schedule.Set(h, at) {
		e.hashSlots.Add(h.lock.HashSlot, h)
	}
	if at < e.wakeAt {
		e.wakeAt = at
		session.Notify(e.reschedule)
	}
}

// planLocked schedules the renewal of a lease that a request sent at sent has set.
//
// The owner's holds of the other mode can end before the lease, and are renewed by the same
// request.
func (e *Engine) planLocked(h *holding, sent, lease time.Duration) {
	if end := h.trustEndsLocked(); end < e.trustEnd(sent, lease) {
		lease = end - sent
	}
	r := &h.renewal
	r.failures, r.lastErr, r.hurried = 0, nil, false
	if r.purpose == asCheck && !h.stillNeedsCheckLocked(sent) {
		r.purpose = asRoutine
	}
	due := sent + lifetime.RenewAfter(e.cfg, lease, e.cfg.Trust(lease))
	if r.purpose == asCheck {
		r.planBy(due)
	} else {
		r.planAt(due)
	}
	e.scheduleLocked(h)
}

// renewSoonLocked schedules a renewal soon, with back-off. If it was a check, it stays one.
func (e *Engine) renewSoonLocked(h *holding) {
	r, now := &h.renewal, e.now()
	pause := lifetime.RetryAfter(e.cfg, int(r.failures), h.trustEndsLocked()-now)
	r.hurried = pause < e.cfg.LockWatchdogTimeout/30
	r.planBy(now + pause) // a shorter lease may have been set meanwhile
	e.scheduleLocked(h)
}

// watchedLocked says whether the watchdog renews any hold of the holding.
func (h *holding) watchedLocked(now time.Duration) bool {
	return slices.ContainsFunc(h.holds, func(hold *Hold) bool { return hold.watchedAt(now) })
}

// watchedAt says whether the watchdog renews the hold at a given time.
func (h *Hold) watchedAt(now time.Duration) bool {
	return h.watched && (h.renewUntil == 0 || now < h.renewUntil)
}

// watch is the watchdog's goroutine. It never waits for a server: renewals run in goroutines of
// their own, so that a slow one does not delay the notice that a hold has ended. It wakes every
// second: timers stand still while the machine is suspended, and leases do not. A new hold is
// seldom due before that, so it need not wake the watchdog.
func (e *Engine) watch() {
	idle := min(e.cfg.LockWatchdogTimeout/3, time.Second)
	timer := time.NewTimer(idle)
	defer timer.Stop()
	for {
		now := e.now()
		todo := e.dueNow(now)
		for _, batches := range e.batches(todo.renew) {
			e.session.Go(func() { e.renewAll(batches) })
		}
		if len(todo.check) > 0 {
			e.session.Go(func() { e.checkLeases(todo.check) })
		}
		e.mu.Lock()
		now = e.now() // the work above takes long with many holds
		next := idle
		if e.schedule.Len() > 0 {
			_, at := e.schedule.First()
			next = min(next, at-now)
		}
		e.wakeAt = now + next
		e.mu.Unlock()
		timer.Reset(next)
		select {
		case <-timer.C:
		case <-e.reschedule:
		case <-e.session.Life.Done():
			return
		}
	}
}

// holdingsAtOnce bounds how many holdings are looked at before other calls get the mutex. A client
// can have a million of them, and many are due at the same time.
const holdingsAtOnce = 200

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
func (todo *dueWork) checkIfExtendedLocked(h *holding, now time.Duration) {
	extended := func(hold *Hold) bool { return h.record.Until(hold.mode())-now > h.lock.Engine.cfg.LockWatchdogTimeout }
	if h.renewal.purpose == asCheck && slices.ContainsFunc(h.holds, extended) {
		todo.check = append(todo.check, h)
	}
}

// dueNow ends the holds whose time is over, and marks the holdings that must be renewed now.
func (e *Engine) dueNow(now time.Duration) dueWork {
	todo := dueWork{renew: make(map[group][]*holding)}
	for more := true; more; {
		e.mu.Lock()
		more = e.eventsLocked(now, &todo)
		e.mu.Unlock()
	}
	for g := range todo.renew {
		for from, more := 0, true; more; from += holdingsAtOnce {
			e.mu.Lock()
			more = e.addNearbyLocked(now, g, &todo, from)
			e.mu.Unlock()
		}
	}
	return todo
}

// eventsLocked adds the next events to the work. It takes those that are due soon too, so that
// holds acquired one after the other share a script. There may be more.
func (e *Engine) eventsLocked(now time.Duration, todo *dueWork) (more bool) {
	soon := now + e.cfg.LockWatchdogTimeout/60
	for range holdingsAtOnce {
		if e.schedule.Len() == 0 {
			return false
		}
		h, _ := e.schedule.First()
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

// addNearbyLocked adds to the due holdings of a hash slot those that have waited for half of their
// usual time: a script goes to that slot in any case. So the holds of a slot come together,
// whenever they were acquired, and each slot costs one script in a third of the watchdog timeout.
// Otherwise, a hundred thousand holds would cost about as many scripts: a script is for one slot.
//
// It looks at some holdings, from an index on. There may be more.
func (e *Engine) addNearbyLocked(now time.Duration, g group, todo *dueWork, from int) (more bool) {
	soon := now + e.cfg.LockWatchdogTimeout/6
	inSlot := e.hashSlots[g.hashSlot]
	to := min(from+holdingsAtOnce, len(inSlot))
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
