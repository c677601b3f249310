package wait

import (
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/clip"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/session"
)

// This file is for a lock that is wanted more often than it can serve. In order of arrival, such a
// lock always goes to the caller with the least time left, whose work is then cut off. So once that
// has happened, a waiter that can't finish is shed: it leaves the queue, and returns at its deadline.

// errShed ends the wait of a call that was shed. No caller sees it, see AwaitEnd.
var errShed = errors.New("too little time is left for the work")

const (
	// maxExcess is the episode.excess at which the shedding begins. Fewer calls are also lost after one
	// long hold, and the queue then recovers by itself.
	maxExcess = 16
	// Waiters are shed in groups, at multiples of shedEvery on the wall clock. If they left one by one,
	// the head of a fair queue in Redis would always be a waiter that is just leaving.
	shedEvery = 32 * time.Millisecond
	// logAfter is how many holds must have finished since, so that the logged estimate is good.
	logAfter = 8
	// The log names each hot lock once in logPeriod, and at most mostLogged locks.
	logPeriod  = time.Hour
	mostLogged = 100
)

// demands has an entry for each lock for which calls with a deadline wait. The session's mutex
// guards it.
type demands struct {
	session     *session.Session
	byLock      map[Key]*demand
	logged      map[string]bool
	loggedSince clock.Instant
}

// demand describes the calls for one lock. It ends with the last of its waiters.
type demand struct {
	waiters int
	episode
}

// episode begins with a hold that was cut off. It ends when the lock keeps up with its calls again.
type episode struct {
	holdTime time.Duration // estimated
	finished int           // holds
	lost     int           // waiters since the last hold that were shed or have waited in vain
	// excess rises by two for each call that is lost, and falls by one for each hold that finishes. So
	// it reaches 0 soon if the lock can serve two thirds of its calls.
	excess int
	sheds  bool // excess has reached maxExcess
}

func (e *episode) countLostCall() {
	e.excess = min(e.excess+2, maxExcess)
	if e.excess == maxExcess {
		e.sheds = true
	}
}

// needed is the time that a waiter must have left: twice a hold. The queue of a fair lock has the
// waiters of all clients, and goes to those that stay longest. So a client that gets no holds asks
// for up to a quarter less, or too high an estimate would never be corrected.
func (e *episode) needed() time.Duration {
	return 2*e.holdTime - e.holdTime*time.Duration(min(e.lost, 32))/64
}

// Section describes the hold of a call that has waited, and whose context has a deadline.
type Section struct {
	demands  *demands
	lock     Key
	deadline time.Time
	budget   time.Duration // from the start of the wait to the deadline
	granted  time.Time

	// Guarded by the session's mutex.

	demand *demand     // nil once the call has stopped waiting
	timer  *time.Timer // of the next check
	ended  bool
}

// joinDemand is called when another owner was in the way of an attempt.
func (w *Waiter[C]) joinDemand() {
	if w.metOwner || !w.params.Holds {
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
	s.timer = time.AfterFunc(s.budget/2, w.checkTimeLeft) // a call gives up half of its time at most
	w.section = s
}

// lockKey is the same for all waiters of a lock, also if each owner has a queue of its own.
func (w *Waiter[C]) lockKey() Key { return Key{Name: w.params.Key.Name, Kind: w.params.Key.Kind} }

// checkTimeLeft sheds the waiter if it can't finish, and otherwise plans the next check. The last
// waiter stays, because the lock would be idle without it.
func (w *Waiter[C]) checkTimeLeft() {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	s := w.section
	d := s.demand
	if d == nil || w.queue == nil {
		return
	}
	left := time.Until(s.deadline)
	next := left / 2 // the shedding can begin meanwhile, or the estimate can grow
	if d.sheds {
		leaveAt := s.deadline.Add(-d.needed() - max(w.trip, w.queues.trip))
		spare := time.Until(leaveAt.Truncate(shedEvery))
		if spare > 0 {
			next = min(next, spare)
		} else if d.waiters > 1 && w.state == StateWaiting && w.queue.evidence.taken() {
			s.leaveDemandLocked()
			w.queueErr = errShed
			w.wakeLocked()
			return
		}
	}
	if left > time.Millisecond {
		s.timer.Reset(next)
	}
}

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
	s.timer = nil // it refers to the whole call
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
// error of Wait. A call that was shed sleeps here until its wait would have ended, so that its
// caller does not come back sooner than without the shedding.
func (w *Waiter[C]) AwaitEnd(err error) error {
	if !errors.Is(err, errShed) {
		return err
	}
	for {
		if _, end := w.await(nil, nil, nil); end != nil {
			return end
		}
	}
}

// BeginSection is for a call that has got its hold. The hold must call End on the result, which is
// nil for most calls.
func (w *Waiter[C]) BeginSection() *Section {
	if w.section != nil {
		w.section.granted = time.Now()
	}
	return w.section
}

// End records the length of the hold, whose release begins now. s can be nil. The caller must not
// hold the mutex.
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
	switch {
	case cutOff && length > s.budget/2: // it would have been too long for any waiter
	case cutOff: // the work needs at least so long
		d.countLostCall()
		d.holdTime = max(d.holdTime, length)
	case d.excess <= 1:
		d.episode = episode{}
	default:
		d.excess--
		d.holdTime += (min(length, 2*d.holdTime) - d.holdTime) / 8 // one long hold must not outweigh the others
		d.finished++
		if d.finished >= logAfter && d.sheds {
			s.demands.logLocked(s.lock.Name, d.holdTime)
		}
	}
}

// wasCutOff reports whether the hold ends at about its deadline. A caller's own client can cancel
// it a little earlier, and a rollback takes some time. Work that goes on for longer ignores the
// deadline.
func (s *Section) wasCutOff() bool {
	overrun := time.Since(s.deadline)
	return overrun >= -s.budget/100 && overrun <= s.budget/10
}

func (all *demands) logLocked(key string, holdTime time.Duration) {
	if now := all.session.Now(); all.logged == nil || now.Sub(all.loggedSince) >= logPeriod {
		all.logged = make(map[string]bool)
		all.loggedSince = now
	}
	if all.logged[key] || len(all.logged) >= mostLogged {
		return
	}
	all.logged[key] = true
	all.session.Log.Warn("a lock is wanted more often than it can serve; waiters that can't finish in time leave its queue",
		"lock", clip.Text(key), "hold", holdTime.Round(time.Microsecond))
}
