package semaphore

import (
	"maps"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
)

// watchdog has the live holds of permits of one client. It ends the holds whose validity is over,
// and starts the renewals. It is a session.Part, and the session's mutex guards it.
type watchdog struct {
	session *session.Session
	holds   map[*hold]struct{}
	loop    *session.Watchdog[*hold]
	started bool // the loop's goroutine starts with the first hold
}

// renewal is the state of a hold's next renewal or check, or of the request in flight.
type renewal struct {
	due      clock.Instant // clock.Never: no request is planned
	lease    time.Duration // that the request in flight sets; 0: the request is a check
	beside   time.Duration // the lease of an Extend that was open when the request began, or clock.Forever
	most     time.Duration // the shortest lease that an Extend can set after the request
	failures int           // since the last success
	sending  bool          // a request is in flight
	check    bool          // the server may lack the hold, so a request is due even with a fixed lease
	outdated bool          // an Extend was confirmed since the request began
	lastErr  error         // why the last request has failed
}

func newWatchdog(s *session.Session) *watchdog {
	return &watchdog{session: s, holds: make(map[*hold]struct{}), loop: session.NewWatchdog[*hold](s)}
}

// add makes a hold live, unless its validity is already over or the client is closed. sent is when
// the request for the permits was sent.
func (w *watchdog) add(h *hold, sent clock.Instant) error {
	s, validUntil := w.session, sent.Add(h.semaphore.trust(h.Lease))
	s.Mu.Lock()
	defer s.Mu.Unlock()
	switch {
	case s.StateLocked() == session.Closed:
		return fault.ErrClosed
	case s.Now() >= validUntil:
		return fault.ErrLate
	case !w.started:
		w.started = true
		s.GoLocked(func() { w.loop.Run(w.handleDue) })
	}
	w.holds[h], h.Since = struct{}{}, sent
	w.leaseSetLocked(h, sent, h.Lease, validUntil)
	if h.turn.handOffs == 0 {
		h.turn.began = sent
	} else { // no release has shown that the server still has the permits
		h.Since = s.Now()
		w.checkSoonLocked(h)
	}
	return nil
}

func (w *watchdog) removeLocked(h *hold) {
	delete(w.holds, h)
	w.loop.RemoveLocked(h)
	w.session.WakeDrainLocked()
}

// leaseSetLocked applies a lease that the server has confirmed.
func (w *watchdog) leaseSetLocked(h *hold, sent clock.Instant, lease time.Duration, validUntil clock.Instant) {
	h.LeaseSet, h.Lease, h.validUntil = sent, lease, validUntil
	h.renewal.lastErr, h.renewal.failures, h.renewal.check, h.renewal.outdated = nil, 0, false, true
	h.renewal.due = sent.Add(lifetime.RenewAfter(&w.session.Config, lease, validUntil.Sub(sent)))
	if w.loop.MovedSinceLocked(sent) {
		w.checkSoonLocked(h)
	}
	w.scheduleLocked(h)
}

// renewByLocked plans a renewal, unless one is due before.
func (w *watchdog) renewByLocked(h *hold, due clock.Instant) {
	h.renewal.due = min(h.renewal.due, due)
	w.scheduleLocked(h)
}

func (w *watchdog) checkSoonLocked(h *hold) {
	h.renewal.check = true
	w.renewByLocked(h, w.session.Now().Add(lifetime.CheckDelay))
}

func (w *watchdog) scheduleLocked(h *hold) {
	at := h.validUntil
	if !h.renewal.sending {
		at = min(at, h.renewal.due)
	}
	w.loop.ScheduleLocked(h, at)
}

// handleDue ends the holds whose validity is over, and starts the due renewals and checks.
func (w *watchdog) handleDue() {
	var due []*hold
	for more := true; more; {
		due, more = w.takeDue(due)
	}
	w.renewAll(due)
}

// takeDue visits a bounded number of holds. It ends the expired holds, and appends the holds that
// need a request. It includes renewals that are due soon, so that holds acquired one after the
// other share a script.
func (w *watchdog) takeDue(due []*hold) (all []*hold, more bool) {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	now := w.session.Now()
	for range session.MaxHoldsPerVisit {
		h, _, found := w.loop.FirstLocked()
		if !found {
			return due, false
		}
		r := &h.renewal
		if h.errLocked(now) != nil {
			continue
		}
		if r.sending || r.due > now && (len(due) == 0 || r.due > now.Add(w.session.Config.LockWatchdogTimeout/60)) {
			return due, false
		}
		if r.due = clock.Never; r.check || h.watchedAt(now) {
			h.beginRenewalLocked(now)
			due = append(due, h)
		}
		w.scheduleLocked(h)
	}
	return due, true
}

// beginRenewalLocked chooses the lease of the next request. That lease is never longer than the
// lease of an open Extend or Detach: the hold could not rely on more, and the renewal would
// lengthen a ticket's lease.
func (h *hold) beginRenewalLocked(now clock.Instant) {
	r := &h.renewal
	r.sending, r.outdated, r.lease, r.most = true, false, 0, clock.Forever
	if h.changing != nil {
		r.most = h.changeTo
	}
	// A renewal is no check of a lease that Extend has made longer than the watchdog's.
	timeout := h.session().Config.LockWatchdogTimeout
	if r.beside = r.most; h.watchedAt(now) && (!r.check || h.validUntil.Sub(now) <= timeout) {
		r.lease = min(timeout, r.most)
	}
}

func (h *hold) watchedAt(now clock.Instant) bool { return now.Sub(h.Since) < h.renewFor }

// Rerouted is part of session.Part.
func (w *watchdog) Rerouted(moved func(key string) bool) { w.CheckHolds(moved) }

// CheckHolds is session.Checker.
func (w *watchdog) CheckHolds(of func(key string) bool) {
	w.loop.Moved()
	session.VisitHolds(w.session, maps.Keys(w.holds), func(h *hold) {
		if of(h.key()) {
			w.checkSoonLocked(h)
		}
	})
}

// CountsLocked is part of session.Part.
func (w *watchdog) CountsLocked() session.Counts { return session.Counts{Holds: len(w.holds)} }

// AppendHolds is part of session.Part.
func (w *watchdog) AppendHolds(list []session.Live) []session.Live {
	session.VisitHolds(w.session, maps.Keys(w.holds), func(h *hold) {
		list = append(list, h.Live(h, 0, h.validUntil))
	})
	return list
}

// EndHoldsLocked is part of session.Part.
func (w *watchdog) EndHoldsLocked() {
	for h := range w.holds {
		h.endLocked(fault.ErrClosed)
	}
}
