package wait

import (
	"time"

	"github.com/redlatch/redlatch/internal/session"
)

// A release message can be lost, and a call's deadline can come before its next poll. The call
// would then time out on a free lock. So shortly before its deadline the first waiter tries once
// more, unless its latest refusal is recent. This attempt is called the last look.

// staleAfter is the age from which a refusal is worth checking with another attempt before the
// deadline. It is also the minimum time between two such attempts for one lock, so that many calls
// that time out together send few requests.
const staleAfter = 500 * time.Millisecond

// planLastLook starts the timer for one more attempt shortly before the call's deadline. It runs
// when the first waiter is about to sleep until a message. If that attempt would follow the refusal
// within staleAfter, it is not worth a request, and planLastLook stops the timer instead.
func (w *Waiter[C]) planLastLook() {
	if w.deadline.IsZero() {
		return
	}
	delay := time.Until(w.deadline) - w.roundTrip - session.CancelGrace
	switch {
	case delay < staleAfter:
		w.cancelLastLook()
	case w.lastLook == nil:
		w.lastLook = time.AfterFunc(delay, w.takeLastLook)
	}
}

func (w *Waiter[C]) cancelLastLook() {
	if w.lastLook != nil {
		w.lastLook.Stop()
	}
}

// takeLastLook runs on the timer's goroutine, and wakes the waiter for one more attempt before its
// deadline. It does nothing if it has woken another waiter of the same lock within staleAfter.
func (w *Waiter[C]) takeLastLook() {
	mu := &w.session.Mu
	qs := w.queues
	lock := w.lockKey()
	mu.Lock()
	defer mu.Unlock()
	if w.queue == nil || qs.lastLooks[lock] {
		return
	}
	qs.lastLooks[lock] = true
	time.AfterFunc(staleAfter, func() {
		mu.Lock()
		defer mu.Unlock()
		delete(qs.lastLooks, lock)
	})
	w.wokenForLastLook = true
	w.wakeLocked()
}

// shareLastLookLocked runs after a grant. If the lastLook timer prompted the attempt, this waiter
// has probably missed a release message, and so have the lock's other waiters. It wakes them all,
// because readers among them may be able to take the lock immediately.
func (w *Waiter[C]) shareLastLookLocked() {
	if w.wokenForLastLook {
		w.queues.WakeLocked(func(name string) bool { return name == w.params.Key.Name })
	}
}
