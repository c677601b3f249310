package semaphore

import (
	"runtime"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/schedule"
	"github.com/redlatch/redlatch/internal/session"
)

// watchdog has the live holds of permits of one client. It ends those whose trust is over, and
// starts the renewals. It is a session.Part, and the session's mutex guards it.
type watchdog struct {
	session  *session.Session
	holds    map[*hold]struct{}
	schedule schedule.Queue[*hold] // by the next event: a renewal, or the end of the trust
	earlier  chan struct{}         // capacity one: its goroutine must wake before wakeAt; nil before the first hold
	wakeAt   time.Duration
	moved    time.Duration // when some keys have got another master or connection last
}

// renewal is the next or the present one of a hold.
type renewal struct {
	due      time.Duration // forEver: none is planned
	lease    time.Duration // of the one under way; 0: the permits are only looked for
	beside   time.Duration // the lease of the change that was under way when it began, or forEver
	most     time.Duration // the shortest lease that a change can set after it
	failures int           // since the last success
	sending  bool          // one is under way
	check    bool          // a hold that is not renewed is looked for instead: a new master may lack it
	outdated bool          // an Extend was confirmed since the request was sent
	lastErr  error         // why the last one has failed
}

// holdsAtOnce bounds how many holds are looked at before other calls get the mutex.
const holdsAtOnce = 500

func newWatchdog(s *session.Session) *watchdog {
	return &watchdog{session: s, holds: make(map[*hold]struct{})}
}

// add makes a hold live, if it can be trusted now. sent is when its grant was asked for.
func (w *watchdog) add(h *hold, sent time.Duration) error {
	s, trustEnd := w.session, sent+h.semaphore.trust(h.Lease)
	s.Mu.Lock()
	defer s.Mu.Unlock()
	switch {
	case s.StateLocked() == session.Closed:
		return fault.ErrClosed
	case s.Now() >= trustEnd:
		return fault.ErrLate
	case w.earlier == nil:
		w.earlier = make(chan struct{}, 1)
		s.GoLocked(w.watch)
	}
	w.holds[h], h.Since = struct{}{}, sent
	w.leaseSetLocked(h, sent, h.Lease, trustEnd)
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
	w.schedule.Remove(h)
	w.session.FewerLocked()
}

// leaseSetLocked applies a lease that the server has confirmed.
func (w *watchdog) leaseSetLocked(h *hold, sent, lease, trustEnd time.Duration) {
	h.LeaseSet, h.Lease, h.trustEnd = sent, lease, trustEnd
	h.renewal.lastErr, h.renewal.failures, h.renewal.check, h.renewal.outdated = nil, 0, false, true
	h.renewal.due = sent + lifetime.RenewAfter(&w.session.Config, lease, trustEnd-sent)
	if sent < w.moved { // the answer can be that of the former master
		w.checkSoonLocked(h)
	}
	w.scheduleLocked(h)
}

// renewByLocked plans a renewal, unless one is due before.
func (w *watchdog) renewByLocked(h *hold, due time.Duration) {
	h.renewal.due = min(h.renewal.due, due)
	w.scheduleLocked(h)
}

func (w *watchdog) checkSoonLocked(h *hold) {
	h.renewal.check = true
	w.renewByLocked(h, w.session.Now()+lifetime.CheckDelay)
}

func (w *watchdog) scheduleLocked(h *hold) {
	at := h.trustEnd
	if !h.renewal.sending {
		at = min(at, h.renewal.due)
	}
	w.schedule.Set(h, at)
	if at < w.wakeAt {
		w.wakeAt = at
		session.Notify(w.earlier)
	}
}

// watch never waits for a server, so that a slow one does not delay the end of a hold. It wakes
// every second: timers stand still while the machine is suspended, and leases do not.
func (w *watchdog) watch() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-w.earlier:
		case <-w.session.Life.Done():
			return
		}
		var due []*hold
		for more := true; more; {
			due, more = w.takeDue(due)
		}
		w.renewAll(due)
		timer.Reset(w.planSleep())
	}
}

// takeDue ends some holds whose trust is over, and appends some that must be renewed. It takes
// those that are due soon too, so that holds acquired one after the other share a script.
func (w *watchdog) takeDue(due []*hold) (all []*hold, more bool) {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	now := w.session.Now()
	for range holdsAtOnce {
		if w.schedule.Len() == 0 {
			return due, false
		}
		h, _ := w.schedule.First()
		r := &h.renewal
		if h.errLocked(now) != nil {
			continue
		}
		if r.sending || r.due > now && (len(due) == 0 || r.due > now+w.session.Config.LockWatchdogTimeout/60) {
			return due, false
		}
		if r.due = forEver; r.check || h.watchedAt(now) {
			h.beginRenewalLocked(now)
			due = append(due, h)
		}
		w.scheduleLocked(h)
	}
	return due, true
}

// beginRenewalLocked asks for no more than a change under way does: the hold could not trust it,
// and it would lengthen the lease of a ticket.
func (h *hold) beginRenewalLocked(now time.Duration) {
	r := &h.renewal
	r.sending, r.outdated, r.lease, r.most = true, false, 0, forEver
	if h.changing != nil {
		r.most = h.changeTo
	}
	// A renewal is no check of a lease that Extend has made longer than the watchdog's.
	timeout := h.session().Config.LockWatchdogTimeout
	if r.beside = r.most; h.watchedAt(now) && (!r.check || h.trustEnd-now <= timeout) {
		r.lease = min(timeout, r.most)
	}
}

func (h *hold) watchedAt(now time.Duration) bool { return now-h.Since < h.renewFor }

func (w *watchdog) planSleep() time.Duration {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	now := w.session.Now()
	w.wakeAt = now + time.Second
	if w.schedule.Len() > 0 {
		_, at := w.schedule.First()
		w.wakeAt = min(w.wakeAt, at)
	}
	return w.wakeAt - now
}

// each visits the live holds with the mutex, which others get in between.
func (w *watchdog) each(visitLocked func(*hold)) {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	visited := 0
	for h := range w.holds {
		visitLocked(h)
		visited++
		if visited%holdsAtOnce == 0 {
			w.session.Mu.Without(runtime.Gosched)
		}
	}
}

// Rerouted is part of session.Part.
func (w *watchdog) Rerouted(moved func(key string) bool) { w.CheckHolds(moved) }

// CheckHolds is session.Checker.
func (w *watchdog) CheckHolds(of func(key string) bool) {
	w.session.Mu.Lock()
	w.moved = w.session.Now()
	w.session.Mu.Unlock()
	w.each(func(h *hold) {
		if of(h.key()) {
			w.checkSoonLocked(h)
		}
	})
}

// CountsLocked is part of session.Part.
func (w *watchdog) CountsLocked() session.Counts { return session.Counts{Holds: len(w.holds)} }

// AppendHolds is part of session.Part.
func (w *watchdog) AppendHolds(list []session.Live) []session.Live {
	w.each(func(h *hold) {
		list = append(list, h.Live(h, 0, h.trustEnd))
	})
	return list
}

// EndHoldsLocked is part of session.Part.
func (w *watchdog) EndHoldsLocked() {
	for h := range w.holds {
		h.endLocked(fault.ErrClosed)
	}
}
