package wait

import (
	"container/list"
	"errors"

	"github.com/redlatch/redlatch/internal/fault"
)

// Each waiter of a fair lock has a queue of its own in the client, and gets its rank from Redis with
// its first attempt. A full window would let these attempts pass each other. So from the first
// throttled attempt until all have been sent, the new waiters of such a lock go one at a time.

// arrivals has those waiters, by lock, in order. The session's mutex guards it.
type arrivals map[Key]*list.List

// needsRank reports whether the next attempt decides the waiter's rank in a queue in Redis.
func (w *Waiter[C]) needsRank() bool { return w.params.Ranked && w.params.Wait != 0 && !w.refused }

// behindArrivalLocked reports whether an earlier waiter of the lock has no rank yet.
func (w *Waiter[C]) behindArrivalLocked() bool {
	earlier := w.queues.arrivals[w.lockKey()]
	return earlier != nil && earlier.Front() != w.arrival
}

func (w *Waiter[C]) joinArrivalsLocked() {
	if w.arrival != nil {
		return
	}
	all, lock := w.queues.arrivals, w.lockKey()
	if all[lock] == nil {
		all[lock] = list.New()
	}
	w.arrival = all[lock].PushBack(w)
}

// leaveArrivals lets the next waiter go. It follows an attempt that was sent, and the call's end.
func (w *Waiter[C]) leaveArrivals() {
	if w.arrival == nil {
		return
	}
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	all, lock := w.queues.arrivals, w.lockKey()
	all[lock].Remove(w.arrival)
	w.arrival = nil
	if next := all[lock].Front(); next != nil {
		next.Value.(*Waiter[C]).wakeLocked()
	} else {
		delete(all, lock)
	}
}

// awaitsArrival reports whether the waiter must let an earlier waiter go before it needs a credit.
func (w *Waiter[C]) awaitsArrival() bool {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	return w.arrival != nil && w.behindArrivalLocked()
}

// awaitArrival sleeps until the waiter is woken. If the call ends first, the window is to blame.
func (w *Waiter[C]) awaitArrival() error {
	_, end := w.await(nil, nil, w.awake)
	if end == nil || errors.Is(end, fault.ErrNotAcquired) { // the verdict names the cause
		return end
	}
	return w.withOutage(end)
}
