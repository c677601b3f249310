package wait

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/session"
)

// The wait list sometimes keeps a free lock for waiters that have no entry of their own, such as
// Java processes. A call must not time out only because of that. So shortly before its deadline the
// call makes a last attempt, which may overtake those waiters.
//
// On a semaphore without a fixed total of permits (List.NoTotal), the last attempt overtakes all
// waiters. There every waiter of a queue makes a last attempt, and not just the first waiter.

// setReplyBy sets replyBy a little before the call's deadline, as a margin for a slow reply.
func (w *Waiter[C]) setReplyBy() {
	w.replyBy = clock.Never
	if !w.mode.respectsWaitList() {
		return
	}
	left := clock.Forever
	if deadline, ok := w.ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	if w.params.Within > 0 {
		left = min(left, w.params.Within)
	}
	if left < clock.Forever/2 {
		margin := min(left/4, session.CancelGrace)
		w.replyBy = w.began.Add(left - margin)
	}
}

// lastAttemptAtLocked returns the time from which an attempt counts as the call's last attempt: two
// round trips before the reply is needed.
func (w *Waiter[C]) lastAttemptAtLocked() clock.Instant {
	return w.replyBy.Add(-2 * w.queues.roundTrip)
}

// lastAttemptDueLocked reports whether the waiter may send its last attempt before the deadline
// now, even from behind the first waiter. That is allowed only on a semaphore without a fixed
// total, while permits are free but the wait list keeps them for other clients.
func (w *Waiter[C]) lastAttemptDueLocked() bool {
	return w.params.List.NoTotal && w.queue.heldBack && !w.sentLastAttempt && w.session.Now() >= w.lastAttemptAtLocked()
}

// timeUntilLastAttempt returns how long a waiter behind the first may sleep before its last attempt
// may be due (see lastAttemptDueLocked). The result is 0 or less if the waiter needs no timer for
// that.
func (w *Waiter[C]) timeUntilLastAttempt() time.Duration {
	if !w.params.List.NoTotal || w.replyBy == clock.Never {
		return 0
	}
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	return w.lastAttemptAtLocked().Sub(w.session.Now())
}

// setHeldBackLocked records whether the lock or the permits are free, but the wait list keeps them
// for another client. On a semaphore without a fixed total, that lets later waiters send their last
// attempt before the deadline. So when heldBack becomes true there, the method wakes the waiters
// for which that attempt is already due.
func (w *Waiter[C]) setHeldBackLocked(heldBack bool) {
	begins := heldBack && !w.queue.heldBack
	w.queue.heldBack = heldBack
	if !begins || !w.params.List.NoTotal {
		return
	}
	now := w.session.Now()
	for other := w.next; other != nil; other = other.next {
		if !other.sentLastAttempt && now >= other.lastAttemptAtLocked() {
			other.wakeLocked()
		}
	}
}
