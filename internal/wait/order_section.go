package wait

import (
	"cmp"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

// Section follows a call through its wait and its hold, to learn whether the end of the caller's
// context has cut off the work. Shedding (order_shed.go) and hang-ups (order_hangup.go) act on that
// evidence.
//
// A Section copies that context's Done channel and deadline, because the caller may reuse the
// context once the hold is lost, and unlock afterwards.
type Section struct {
	demands  *lockDemands
	lock     Key
	queue    Key             // the call's wait queue; differs from lock if the lock has several
	done     <-chan struct{} // the Done channel of the caller's context
	deadline time.Time       // the deadline of the caller's context; zero if it has none
	timing   *deadlineTiming // nil without a deadline
	began    clock.Instant   // the start of the call
	granted  clock.Instant   // the start of the hold

	call              *userCall // the multi-lock's userCall if the call is for a member; otherwise &ownCall
	ownCall           userCall
	promptCancelTimer *time.Timer // runs ownCall's promptCancelCheck; nil if there is none

	// The client's mutex guards the fields below.

	metHangUps      bool // hang-ups were already wasting the lock when the call began to wait
	runsUnderPermit bool // see RunUnderPermit
	ended           bool // End has recorded the hold, and must not count it again
}

// joinDemand counts the call among the waiters of its lock, the first time that the call is
// blocked. It skips calls whose context can't end, and calls that do not report the end of their
// hold (Params.ReportsHold).
func (w *Waiter[C]) joinDemand() {
	if w.wasBlocked {
		return
	}
	w.wasBlocked = true
	if !w.params.ReportsHold {
		return
	}
	done, deadline := w.caller.Done(), DeadlineOf(w.caller)
	var shared *userCall
	if multiLock := ContentionOf(w.caller).outermost(); multiLock != nil {
		done = multiLock.Done() // A member's own context is not cancelled during the hold.
		shared = &multiLock.call
	}
	if done == nil && deadline.IsZero() {
		return
	}
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	w.section = &Section{demands: &w.queues.demands, lock: w.lockKey(), queue: w.params.Key, done: done, deadline: deadline, began: w.began}
	w.section.call = cmp.Or(shared, &w.section.ownCall)
	w.section.joinHangUpEvidenceLocked()
	if !deadline.IsZero() {
		w.section.beginTimingLocked(w.checkTimeLeft)
	}
}

// leaveDemand undoes joinDemand and recordBlockedAttempt.
func (w *Waiter[C]) leaveDemand() {
	if w.section == nil && w.lockDemand == nil {
		return
	}
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	if w.section != nil {
		w.section.leaveHangUpEvidenceLocked()
		w.section.leaveDemandLocked()
	}
	if w.lockDemand != nil {
		w.queues.demands.leave(w.lockDemand)
	}
}

// BeginSection starts following the hold that the call has just got. The hold must call End on the
// result when it is released. The result is nil for most calls, which have not waited.
func (w *Waiter[C]) BeginSection() *Section {
	s := w.section
	if s == nil {
		return nil
	}
	s.granted = w.session.Now()
	if s.isTimed() {
		s.timing.granted = time.Now()
	}
	if s.call == &s.ownCall {
		s.promptCancelTimer = s.call.promptCancelCheck.start(s.done)
	}
	return s
}

// isTimed reports whether s, which may be nil, follows a call with a deadline.
func (s *Section) isTimed() bool { return s != nil && s.timing != nil }

// End records the end of the hold, whose release begins now. It does nothing if s is nil. The
// caller must not hold the client's mutex. End reports whether a hot lock has left the work too
// little time before its deadline, which the caller reports as event.CutOff.
func (s *Section) End() (tooLate bool) {
	if s == nil {
		return false
	}
	if s.promptCancelTimer != nil {
		s.promptCancelTimer.Stop()
	}
	now := time.Now() // The wait for the mutex is no part of the hold.
	mu := &s.demands.session.Mu
	mu.Lock()
	defer mu.Unlock()
	if s.ended {
		return false
	}
	s.ended = true
	if s.isTimed() {
		tooLate = s.recordLengthLocked(now)
	}
	s.recordHolderHangUpLocked()
	return tooLate
}
