package wait

import (
	"time"

	"github.com/redlatch/redlatch/internal/session"
)

// A message can be lost, and a wait can be shorter than the fallback poll. So shortly before its
// end, the first waiter asks once more, unless its last news are fresh.

// staleAfter is the age from which a refusal is worth asking again. It is also the least time
// between two last looks at one lock, so that a crowd that gives up sends few requests.
const staleAfter = 500 * time.Millisecond

// planLastLook is called when the first waiter goes to sleep after a refusal.
func (w *Waiter[C]) planLastLook() {
	if w.deadline.IsZero() {
		return
	}
	delay := time.Until(w.deadline) - w.trip - session.CancelGrace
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

func (w *Waiter[C]) takeLastLook() {
	mu, qs, lock := &w.session.Mu, w.queues, w.lockKey()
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
	w.looked = true
	w.wakeLocked()
}

// shareLastLookLocked follows a grant. If only the last look has found the lock free, the other
// waiters have missed the message too, and other readers can have the lock at once.
func (w *Waiter[C]) shareLastLookLocked() {
	if w.looked {
		w.queues.WakeLocked(func(name string) bool { return name == w.params.Key.Name })
	}
}
