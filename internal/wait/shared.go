package wait

import "iter"

// This file is for what several calls can have at a time: permits, and an open latch.
//
// If only the first waiter asked, a client would get one permit in a round trip, however many are
// free. So a call can be Invited to ask beside it.

// EndsLocked are the first and the last waiter of a key, or nil.
func (qs *Queues[C]) EndsLocked(key Key) (first, last *Waiter[C]) {
	if q := qs.byKey[key]; q != nil {
		return q.first, q.last
	}
	return nil, nil
}

// OthersLocked yields the other waiters of the queue, in order.
func (w *Waiter[C]) OthersLocked() iter.Seq[*Waiter[C]] {
	return func(yield func(*Waiter[C]) bool) {
		if w.queue == nil {
			return
		}
		for other := w.queue.first; other != nil; other = other.behind {
			if other != w && !yield(other) {
				return
			}
		}
	}
}

// WakeLocked makes the waiter look at its Right again.
func (w *Waiter[C]) WakeLocked() { w.wakeLocked() }
