package wait

import (
	"errors"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/clip"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/session"
)

// This file sheds load from a lock that gets more calls than it can serve. Waiters are served in
// order of arrival, so each caller gets such a lock just before its deadline. The deadline then
// cuts off the caller's work, and the hold is wasted. Once that keeps happening, a waiter that has
// too little time left to finish is shed: it leaves the wait queue, and returns at its deadline.

// errShed makes Wait return for a call that was shed. Users never see it: AwaitEnd replaces it.
var errShed = errors.New("too little time is left for the work")

const (
	// maxExcess is the value of episode.excess at which shedding begins. It is high enough to
	// ignore the few calls that fail behind a single long hold, after which the queue recovers by
	// itself.
	maxExcess = 16
	// shedEvery groups the departures of shed waiters: each departure time is rounded down to a
	// multiple of shedEvery on the wall clock. If waiters left one by one, the head of a fair queue
	// in Redis would always be a waiter that is just leaving.
	shedEvery = 32 * time.Millisecond
	// logAfter is how many waiters must have been shed before a warning is logged. Fewer can be the
	// result of a single long hold.
	logAfter = 8
	// logPeriod is the period within which the log warns at most once about each overloaded lock.
	logPeriod = time.Hour
	// maxLogged bounds how many overloaded locks the log names within logPeriod.
	maxLogged = 100
)

// demands tracks the load on each lock for which calls with a deadline are waiting. The client's
// mutex guards it.
type demands struct {
	session     *session.Session
	byLock      map[Key]*demand
	logged      map[string]bool // the Redis keys that a warning has named since loggedSince
	loggedSince clock.Instant   // the start of the current logPeriod
}

// demand tracks the load on one lock. It is deleted when its last waiter leaves.
type demand struct {
	waiters int // the number of calls with a deadline that wait for the lock
	episode
}

// episode describes a period of overload. The period begins when a deadline cuts off a hold, and is
// over when the lock keeps up with its calls again. The zero value means no overload.
type episode struct {
	holdTime time.Duration // the estimated time for which a caller needs the lock
	shed     int           // the number of waiters that were shed
	lost     int           // the number of waiters that were shed or gave up since the latest hold
	// excess measures the overload. It rises by two for each call that gets no hold or is cut off,
	// and falls by one for each hold that finishes. So it falls towards 0 while the lock serves
	// more than two thirds of its calls.
	excess int
	sheds  bool // waiters are being shed, because excess has reached maxExcess in this episode
}

// countLostCall raises excess for a call that did not get its work done, and begins the shedding at
// maxExcess.
func (e *episode) countLostCall() {
	e.excess = min(e.excess+2, maxExcess)
	if e.excess == maxExcess {
		e.sheds = true
	}
}

// timeNeeded returns the time that a waiter must have left to stay in the queue. That is twice the
// estimated hold time, falling to 1.5 times as up to 32 waiters in a row leave without a hold.
//
// The reduction helps a client whose estimate is too high. Its waiters leave a fair queue earlier
// than those of other clients, so it would never get a hold with which to correct the estimate.
func (e *episode) timeNeeded() time.Duration {
	return 2*e.holdTime - e.holdTime*time.Duration(min(e.lost, 32))/64
}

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
	ended  bool        // End has recorded the hold, and must not count it again
}

// joinDemand counts the call among the waiters of its lock, the first time that the call is
// blocked. It skips calls without a deadline, and calls that do not report the length of their hold
// (Params.Holds).
func (w *Waiter[C]) joinDemand() {
	if w.metOwner || !w.params.Holds || w.session.Config.LoadShedding == config.ShedNever {
		return
	}
	w.metOwner = true
	deadline := DeadlineOf(w.caller)
	if deadline.IsZero() {
		return
	}
	all := &w.queues.demands
	s := &Section{demands: all, lock: w.lockKey(), deadline: deadline, budget: time.Until(deadline)}
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	s.demand = all.byLock[s.lock]
	if s.demand == nil {
		s.demand = &demand{}
		all.byLock[s.lock] = s.demand
	}
	s.demand.waiters++
	// Make the first check when half of the call's time has passed, so that no call is shed sooner.
	s.timer = time.AfterFunc(s.budget/2, w.checkTimeLeft)
	w.section = s
}

// checkTimeLeft sheds the waiter if it has too little time left to finish its work, and otherwise
// schedules the next check. A lock's only waiter is never shed, because the lock would then be
// idle.
func (w *Waiter[C]) checkTimeLeft() {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	s := w.section
	d := s.demand
	if d == nil || w.queue == nil {
		return
	}
	left := time.Until(s.deadline)
	nextCheck := left / 2 // Check again, because shedding can begin or the estimated hold time can grow.
	if d.sheds {
		leaveAt := s.deadline.Add(-d.timeNeeded() - max(w.roundTrip, w.queues.roundTrip))
		spare := time.Until(leaveAt.Truncate(shedEvery))
		if spare > 0 {
			nextCheck = min(nextCheck, spare)
		} else if d.waiters > 1 && w.state == StateWaiting && w.queue.evidence.taken() {
			d.shed++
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

// leaveDemandLocked stops counting the call among the waiters of its lock. During an overload, a
// call that leaves without a hold counts as lost.
func (s *Section) leaveDemandLocked() {
	if s.demand == nil {
		return
	}
	s.timer.Stop()
	if s.granted.IsZero() && s.demand.excess > 0 {
		s.demand.lost++
		s.demand.countLostCall()
	}
	s.demand.waiters--
	if s.demand.waiters == 0 {
		delete(s.demands.byLock, s.lock)
	}
	s.demand = nil
	s.timer = nil // The timer's function would keep the whole call in memory during the hold.
}

func (w *Waiter[C]) leaveDemand() {
	if w.section == nil {
		return
	}
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	w.section.leaveDemandLocked()
}

// AwaitEnd returns the final error of a call that has left its queue and cleaned up. err is the
// error that Wait returned. A call that was shed sleeps here until it would have stopped waiting
// anyway, so that shedding does not make its caller come back sooner.
func (w *Waiter[C]) AwaitEnd(err error) error {
	if !errors.Is(err, errShed) {
		return err
	}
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
// caller must not hold the client's mutex.
func (s *Section) End() {
	if s == nil {
		return
	}
	length := max(time.Since(s.granted), time.Microsecond)
	cutOff := s.wasCutOff()
	mu := &s.demands.session.Mu
	mu.Lock()
	defer mu.Unlock()
	d := s.demands.byLock[s.lock]
	if s.ended || d == nil {
		return
	}
	s.ended = true
	d.lost = 0
	if cutOff && length > s.budget/2 {
		// The hold had more than half of the call's time, and still did not finish. That points to
		// work that is too long for its deadline, and not to an overloaded lock.
		return
	}
	switch {
	case cutOff:
		d.countLostCall()
		// Let later waiters keep 1.5 times what was too short for this work. Taking the whole length
		// would let one long hold keep this client's waiters out of a fair queue for seconds.
		d.holdTime = max(d.holdTime, length*3/4)
	case d.excess <= 1:
		d.episode = episode{}
	default:
		d.excess--
		// Update the moving average. Cap the sample, so that one long hold cannot outweigh the
		// others.
		d.holdTime += (min(length, 2*d.holdTime) - d.holdTime) / 8
		if d.shed >= logAfter {
			// Early in an episode, the estimate is still too low.
			s.demands.logLocked(s.lock.Name, max(d.holdTime, length))
		}
	}
}

// wasCutOff reports whether the hold is being released at about its deadline, which suggests that
// the deadline interrupted the work. The release may be slightly early, because a remote caller can
// cancel just before the deadline. It may be somewhat late, because a rollback takes time. A still
// later release means that the work ignores its deadline.
func (s *Section) wasCutOff() bool {
	overrun := time.Since(s.deadline)
	return overrun >= -s.budget/100 && overrun <= s.budget/10
}

// logLocked warns that waiters of a lock are being shed, within the bounds logPeriod and maxLogged.
func (all *demands) logLocked(key string, holdTime time.Duration) {
	if now := all.session.Now(); all.logged == nil || now.Sub(all.loggedSince) >= logPeriod {
		all.logged = make(map[string]bool)
		all.loggedSince = now
	}
	if all.logged[key] || len(all.logged) >= maxLogged {
		return
	}
	all.logged[key] = true
	all.session.Log.Warn("a lock is wanted more often than it can serve; waiters that can't finish in time leave its queue",
		"lock", clip.Text(key), "hold", holdTime.Round(time.Microsecond))
}
