package wait

import (
	"errors"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/event"
)

// This file sheds load from a lock that gets more calls than it can serve. Waiters are served in
// order of arrival, so each caller gets such a lock just before its deadline. The deadline then
// cuts off the caller's work, and the hold is wasted. Once that keeps happening, a waiter that has
// too little time left to finish is shed: it leaves the wait queue, and returns at its deadline.

// errShed makes Wait return for a call that was shed. Users never see it: AwaitEnd replaces it.
var errShed = errors.New("too little time is left for the work")

// Section follows a call with a deadline through its wait and its hold, to measure whether the
// deadline cut off the work under the lock.
type Section struct {
	demands  *demands
	lock     Key
	deadline time.Time
	budget   time.Duration // the time from the start of the wait to the deadline
	granted  time.Time     // when the call got its hold; zero until then

	// The client's mutex guards the fields below.

	demand *demand     // the load record that counts this waiter; nil once the call has stopped waiting
	timer  *time.Timer // runs the next checkTimeLeft
	late   bool        // the call has spent most of its time waiting for a hot lock
	ended  bool        // End has recorded the hold, and must not count it again

	lostBefore uint64 // demand.lostEver at the start of the wait
}

// joinDemand counts the call among the waiters of its lock, the first time that the call is
// blocked. It skips calls without a deadline, and calls that do not report the length of their hold
// (Params.Holds).
func (w *Waiter[C]) joinDemand() {
	if w.metOwner {
		return
	}
	w.metOwner = true
	deadline := DeadlineOf(w.caller)
	if deadline.IsZero() || !w.params.Holds {
		return
	}
	all := &w.queues.demands
	s := &Section{demands: all, lock: w.lockKey(), deadline: deadline, budget: time.Until(deadline)}
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	s.demand = all.join(s.lock, max(s.budget, time.Millisecond))
	s.lostBefore = s.demand.lostEver
	// Make the first check when half of the call's time has passed, so that no call is shed sooner.
	s.timer = time.AfterFunc(s.budget/2, w.checkTimeLeft)
	w.section = s
}

// mayShed is false with ShedNever. Holds are measured then too, to report those that are cut off.
func (all *demands) mayShed() bool { return all.session.Config.LoadShedding != config.ShedNever }

// checkTimeLeft sheds the waiter if it has too little time left to finish its work, and otherwise
// schedules the next check.
func (w *Waiter[C]) checkTimeLeft() {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	s := w.section
	d := s.demand
	if d == nil || w.queue == nil || !w.queues.demands.mayShed() {
		return
	}
	left := time.Until(s.deadline)
	nextCheck := left / 2 // Check again, because shedding can begin or the estimated hold time can grow.
	if d.sheds {
		// A grant takes a round trip after the release, and the waiter's leaving takes as long.
		spare := left - d.timeForWork() - 2*max(w.roundTrip, w.queues.roundTrip)
		if w.params.Ranked {
			spare -= DeparturePause
		}
		if spare > 0 {
			nextCheck = min(nextCheck, spare)
		} else if w.state == StateWaiting && w.queue.evidence.taken() {
			s.leaveDemandLocked()
			w.queueErr = errShed
			w.wakeLocked()
			return
		}
	}
	if left > time.Millisecond {
		s.timer.Reset(nextCheck)
	}
}

// leaveDemandLocked stops counting the call among the waiters of its lock.
func (s *Section) leaveDemandLocked() {
	if s.demand == nil {
		return
	}
	s.timer.Stop()
	switch {
	case s.granted.IsZero():
		if time.Until(s.deadline) <= s.budget/2 { // a caller that leaves early tells nothing
			s.demand.lost++
			s.demand.lostEver++
			s.demand.countLostCall()
		}
	case s.deadline.Sub(s.granted) > s.budget/2 && s.demand.lostEver == s.lostBefore:
		// A short wait shows that the queue is gone, unless other waiters were lost meanwhile: the
		// shedding itself shortens the waits, and any wait is short for a call with a distant deadline.
		s.demand.episode = episode{}
	}
	s.demands.leave(s.demand)
	s.demand = nil
	s.timer = nil // The timer's function would keep the whole call in memory during the hold.
}

func (w *Waiter[C]) leaveDemand() {
	if w.watched == nil {
		return
	}
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	if w.section != nil {
		w.section.leaveDemandLocked()
	}
	w.queues.demands.leave(w.watched)
}

// AwaitEnd returns the final error of a call that has left its queue and cleaned up. err is the
// error that Wait returned. A call that was shed sleeps here until it would have stopped waiting
// anyway, so that shedding does not make its caller come back sooner.
func (w *Waiter[C]) AwaitEnd(err error) error {
	if !errors.Is(err, errShed) {
		return err
	}
	w.Call.Report(event.Shed)
	for {
		if stopErr := w.block(nil, nil, nil); stopErr != nil {
			return stopErr
		}
	}
}

// BeginSection starts measuring the hold that the call has just got. The hold must call End on the
// result when it is released. The result is nil for most calls, whose holds are not measured.
func (w *Waiter[C]) BeginSection() *Section {
	if w.section != nil {
		w.section.granted = time.Now()
	}
	return w.section
}

// End records the length of the hold, whose release begins now. It does nothing if s is nil. The
// caller must not hold the client's mutex. End reports whether a hot lock has left the work too
// little time, which the caller reports as event.CutOff.
func (s *Section) End() (tooLate bool) {
	if s == nil {
		return false
	}
	length := max(time.Since(s.granted), time.Microsecond)
	cutOff := s.wasCutOff()
	mu := &s.demands.session.Mu
	mu.Lock()
	defer mu.Unlock()
	d := s.demands.byLock[s.lock]
	if s.ended || d == nil {
		return false
	}
	s.ended = true
	if s.demands.mayShed() && d.sheds && d.cutOff && d.lost > 0 && !cutOff {
		// Early in an episode, the estimate is still too low.
		s.demands.logLocked(s.lock.Name, "waiters that can't finish in time leave its queue",
			"hold", max(d.holdTime, length).Round(time.Microsecond))
	}
	d.countHold(length, cutOff)
	tooLate = cutOff && s.late
	if tooLate {
		s.demands.countLossLocked(d)
	}
	return tooLate
}

// wasCutOff reports whether the hold is being released at about its deadline, which suggests that
// the deadline interrupted the work. The release may be slightly early, because a remote caller can
// cancel just before the deadline. It may be somewhat late, because a rollback takes time. A still
// later release means that the work ignores its deadline.
func (s *Section) wasCutOff() bool {
	overrun := time.Since(s.deadline)
	return overrun >= -s.budget/100 && overrun <= s.budget/10
}
