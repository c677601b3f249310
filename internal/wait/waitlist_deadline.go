package wait

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/session"
)

// A call must not time out only because its client leaves a free lock to waiters outside the wait
// list, such as Java processes. So shortly before its deadline the call makes a last attempt, which
// may overtake those waiters. On a semaphore without a total, the last attempt overtakes all
// waiters, so there the calls behind the first waiter of a queue make a last attempt too.

// setListTimes sets began and replyBy. replyBy lies a little before the call's deadline, as a
// margin for a slow reply.
func (w *Waiter[C]) setListTimes() {
	w.replyBy = clock.Never
	if !w.mode.respectsWaitList() {
		return
	}
	w.began = w.session.Now()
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

// lastAttemptDueLocked reports whether the waiter may send its last attempt now, even from behind
// the first waiter. That requires a semaphore without a total whose free permits the wait list is
// holding back.
func (w *Waiter[C]) lastAttemptDueLocked() bool {
	return w.params.List.NoTotal && w.queue.heldBack && !w.sentLastAttempt && w.session.Now() >= w.lastAttemptAtLocked()
}

// timeUntilLastAttempt returns how long a waiter behind the first may sleep before it must consider
// its last attempt. The result is 0 or less if the waiter needs no timer for that.
func (w *Waiter[C]) timeUntilLastAttempt() time.Duration {
	if !w.params.List.NoTotal || w.replyBy == clock.Never {
		return 0
	}
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	return w.lastAttemptAtLocked().Sub(w.session.Now())
}

// setHeldBackLocked records whether the wait list holds the queue back from a free lock or free
// permits. When that begins on a semaphore without a total, it wakes the later waiters whose last
// attempt is already due.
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
