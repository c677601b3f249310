package wait

import (
	"container/list"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

// Each waiter of a fair lock has its own wait queue in the client, and its first attempt fixes its
// place in the fair queue in Redis. When too many requests are in flight, attempts wait for a
// credit, and could then be sent out of order. So once a first attempt has to wait, the lock's new
// waiters take their credits in order of arrival. No waiter waits for the reply to another, or a
// lock with several calls in each round trip would never catch up.

// arrivals lists, for each fair lock, the waiters that wait for a credit for their first attempt,
// in order of arrival. The client's mutex guards it.
type arrivals map[Key]*list.List

// arrival is a waiter in a list of arrivals: the time at which it joined, and how to wake it.
type arrival struct {
	at         clock.Instant
	wakeLocked func()
}

// headStart is the time that a waiter with a credit needs to write its request to the connection.
// The next waiter is delayed by that time only if it arrived at least twice that time later.
// Otherwise the delays could add up, and the list would never get shorter.
const headStart = time.Millisecond

// needsFairPlace reports whether the waiter's next attempt fixes its place in a fair queue.
func (w *Waiter[C]) needsFairPlace() bool { return w.params.Fair && w.params.Wait != 0 && !w.refused }

// behindArrivalLocked reports whether an earlier waiter of the same lock has no place in Redis yet.
func (w *Waiter[C]) behindArrivalLocked() bool {
	earlier := w.queues.arrivals[w.lockKey()]
	return earlier != nil && earlier.Front() != w.arrival
}

// queuedBehindArrival reports whether the waiter is in the lock's list of arrivals, but not at its
// front. Such a waiter lets the earlier waiters send before it waits for a credit itself.
func (w *Waiter[C]) queuedBehindArrival() bool {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	return w.arrival != nil && w.behindArrivalLocked()
}

// joinArrivalsLocked appends the waiter to the lock's arrivals, unless it is already among them.
func (w *Waiter[C]) joinArrivalsLocked() {
	if w.arrival != nil {
		return
	}
	all := w.queues.arrivals
	lock := w.lockKey()
	if all[lock] == nil {
		all[lock] = list.New()
	}
	w.arrival = all[lock].PushBack(arrival{w.session.Now(), w.WakeLocked})
}

func (w *Waiter[C]) leaveArrivals() {
	if w.arrival == nil {
		return
	}
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	w.leaveArrivalsLocked()
}

// leaveArrivalsLocked removes the waiter from the lock's arrivals, if it is among them, and wakes
// the arrival that may take a credit next.
func (w *Waiter[C]) leaveArrivalsLocked() {
	if w.arrival == nil {
		return
	}
	w.queues.arrivals.remove(w.lockKey(), w.arrival)
	w.arrival = nil
}

// leaveArrivalsToSendLocked removes a waiter that has taken its credit from the lock's arrivals. It
// may delay the removal by headStart, so that the next waiter's request does not overtake this one.
func (w *Waiter[C]) leaveArrivalsToSendLocked() {
	own := w.arrival
	if own == nil || own.Next() == nil || own.Next().Value.(arrival).at.Sub(own.Value.(arrival).at) < 2*headStart {
		w.leaveArrivalsLocked()
		return
	}
	w.arrival = nil
	time.AfterFunc(headStart, func() {
		w.session.Mu.Lock()
		defer w.session.Mu.Unlock()
		w.queues.arrivals.remove(w.lockKey(), own)
	})
}

// remove takes element out of the lock's list, and wakes the waiter that becomes the first.
func (all arrivals) remove(lock Key, element *list.Element) {
	wasFirst := all[lock].Front() == element
	all[lock].Remove(element)
	if next := all[lock].Front(); next == nil {
		delete(all, lock)
	} else if wasFirst { // a wake-up would cost the first waiter its place in the window
		next.Value.(arrival).wakeLocked()
	}
}
