package wait

import (
	"time"

	"github.com/redlatch/redlatch/internal/session"
)

// A release message can be lost, and a call's deadline can come before its next poll. The call
// would then time out on a free lock. So shortly before its deadline the first waiter polls once
// more, unless its latest refusal is recent. This is the deadline poll. It only makes up for a lost
// message, and gives the waiter no right to overtake; for that, see mode_waitlist_overtake.go.

// staleRefusalAge is the age from which a refusal is worth checking with a deadline poll. It is
// also the minimum time between two deadline polls for one lock, so that many calls that time out
// together send few requests.
const staleRefusalAge = 500 * time.Millisecond

// planDeadlinePoll starts the timer of the deadline poll. It runs when the first waiter is about to
// sleep until a message. If the poll would follow the refusal within staleRefusalAge, it is not
// worth a request, and planDeadlinePoll stops the timer instead.
func (w *Waiter[C]) planDeadlinePoll() {
	if w.deadline.IsZero() {
		return
	}
	delay := time.Until(w.deadline) - w.roundTrip - session.CancelGrace
	switch {
	case delay < staleRefusalAge:
		w.cancelDeadlinePoll()
	case w.deadlinePoll == nil:
		w.deadlinePoll = time.AfterFunc(delay, w.wakeForDeadlinePoll)
	}
}

func (w *Waiter[C]) cancelDeadlinePoll() {
	if w.deadlinePoll != nil {
		w.deadlinePoll.Stop()
	}
}

// wakeForDeadlinePoll runs on the timer's goroutine, and wakes the waiter. It does nothing if it
// has woken another waiter of the same lock within staleRefusalAge.
func (w *Waiter[C]) wakeForDeadlinePoll() {
	mu := &w.session.Mu
	qs := w.queues
	lock := w.lockKey()
	mu.Lock()
	defer mu.Unlock()
	if w.queue == nil || qs.deadlinePolls[lock] {
		return
	}
	qs.deadlinePolls[lock] = true
	time.AfterFunc(staleRefusalAge, func() {
		mu.Lock()
		defer mu.Unlock()
		delete(qs.deadlinePolls, lock)
	})
	w.wokenForDeadlinePoll = true
	w.WakeLocked()
}

// shareDeadlinePollLocked runs after a grant. If the attempt was a deadline poll, this waiter has
// probably missed a release message, and so have the lock's other waiters. It wakes them all,
// because readers among them may be able to take the lock immediately. The follower of a busy value
// ignores releases, so its success is no sign of a lost message.
func (w *Waiter[C]) shareDeadlinePollLocked() {
	if w.wokenForDeadlinePoll && (w.queue == nil || !w.queue.followsValue()) {
		w.queues.WakeLocked(func(name string) bool { return name == w.params.Key.Name })
	}
}
