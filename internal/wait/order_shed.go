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
var errShed = errors.New("not enough time is left to finish the work")

// deadlineTiming is the part of a Section that measures a call against its deadline.
type deadlineTiming struct {
	budget  time.Duration // the time from the start of the wait to the deadline
	granted time.Time     // when the call got its hold; zero until then

	// The client's mutex guards the fields below.

	demand        *lockDemand // the lock's demand, which counts this waiter; nil once the call has stopped waiting
	timer         *time.Timer // runs the next checkTimeLeft
	waitedTooLong bool        // the call has spent most of its time waiting for a hot lock

	failedCallsAtStart uint64 // the demand's failedCallsEver at the start of the wait
}

// beginTimingLocked counts a call with a deadline in the load of its lock.
func (s *Section) beginTimingLocked(checkTimeLeft func()) {
	t := &deadlineTiming{budget: time.Until(s.deadline)}
	t.demand = s.demands.join(s.lock, max(t.budget, time.Millisecond))
	t.failedCallsAtStart = t.demand.failedCallsEver
	// Make the first check when half of the call's time has passed, so that no call is shed sooner.
	t.timer = time.AfterFunc(t.budget/2, checkTimeLeft)
	s.timing = t
}

// mayShed reports whether the configuration allows shedding. Holds are measured even if it does
// not, to report those that are cut off.
func (all *lockDemands) mayShed() bool { return all.session.Config.LoadShedding != config.ShedNever }

// checkTimeLeft sheds the waiter if it has too little time left to finish its work, and otherwise
// schedules the next check.
func (w *Waiter[C]) checkTimeLeft() {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	s := w.section
	d := s.timing.demand
	if d == nil || w.queue == nil || !w.queues.demands.mayShed() {
		return
	}
	left := time.Until(s.deadline)
	nextCheck := left / 2 // Check again, because shedding can begin or the estimated hold time can grow.
	if d.overloaded {
		// A grant takes a round trip after the release, and the waiter's leaving takes as long.
		spare := left - d.timeForWork() - 2*max(w.roundTrip, w.queues.roundTrip)
		if w.params.Fair {
			spare -= DeparturePause
		}
		if spare > 0 {
			nextCheck = min(nextCheck, spare)
		} else if w.state == StateWaiting && w.queue.evidence.lockIsTaken() {
			s.leaveDemandLocked()
			w.queueErr = errShed
			w.WakeLocked()
			return
		}
	}
	if left > time.Millisecond {
		s.timing.timer.Reset(nextCheck)
	}
}

// leaveDemandLocked stops counting the call among the waiters of its lock.
func (s *Section) leaveDemandLocked() {
	t := s.timing
	if t == nil || t.demand == nil {
		return
	}
	t.timer.Stop()
	switch {
	case t.granted.IsZero():
		if time.Until(s.deadline) <= t.budget/2 { // a call that gives up early is no sign of an overload
			t.demand.failedCalls++
			t.demand.failedCallsEver++
			t.demand.countFailedCall()
		}
	case s.deadline.Sub(t.granted) > t.budget/2 && t.demand.failedCallsEver == t.failedCallsAtStart:
		// A short wait shows that the queue is gone, unless other waiters have failed meanwhile: the
		// shedding itself shortens the waits, and any wait is short for a call with a distant deadline.
		t.demand.overloadEpisode = overloadEpisode{}
	}
	s.demands.leave(t.demand)
	t.demand = nil
	t.timer = nil // The timer's function would keep the whole call in memory during the hold.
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
		if stopErr := w.sleepOnChannels(nil, nil, nil); stopErr != nil {
			return stopErr
		}
	}
}

// recordLengthLocked records the length of a hold that has ended at the time end. It reports
// whether a hot lock has left the work too little time before its deadline.
func (s *Section) recordLengthLocked(end time.Time) (tooLate bool) {
	d := s.demands.byLock[s.lock]
	if d == nil {
		return false
	}
	length := max(end.Sub(s.timing.granted), time.Microsecond)
	cutOff := s.wasCutOff(end)
	if s.demands.mayShed() && d.overloaded && d.holdWasCutOff && d.failedCalls > 0 && !cutOff && !d.stall.lasts(s.demands.session.Now()) {
		// Early in an episode, the estimate is still too low.
		s.demands.logLocked(s.lock.Name, "waiters that cannot finish in time are leaving its queue",
			"hold", max(d.holdTime, length).Round(time.Microsecond))
	}
	d.countHold(length, cutOff)
	tooLate = cutOff && s.timing.waitedTooLong
	if tooLate {
		s.demands.countTimeoutLocked(d)
	}
	return tooLate
}

// wasCutOff reports whether the hold is being released at about its deadline, which suggests that
// the deadline interrupted the work. The release may be slightly early, because a remote caller can
// cancel just before the deadline. It may be somewhat late, because a rollback takes time. A still
// later release means that the work ignores its deadline.
func (s *Section) wasCutOff(end time.Time) bool {
	overrun := end.Sub(s.deadline)
	return overrun >= -s.timing.budget/100 && overrun <= s.timing.budget/10
}
