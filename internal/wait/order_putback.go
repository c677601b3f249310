package wait

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

// This file has what misses (order_miss.go) and hang-ups (order_hangup.go) need to change a queue's
// order.

// putBack moves the waiters behind the first waiter to the back, in their order, up to the nearest
// waiter for which leavesSoon is false. The result is the first of the moved waiters, which now end
// the queue, or nil. The first waiter stays in place, because it uses the queue's subscription and
// its entry in the wait list until it leaves.
func (q *queue[C]) putBack(leavesSoon func(*Waiter[C]) bool) (moved *Waiter[C]) {
	moved = q.first.next
	stays := moved
	for stays != nil && leavesSoon(stays) {
		stays = stays.next
	}
	if stays == moved {
		return nil
	}
	if stays == nil { // These waiters are the back already.
		return moved
	}
	lastMoved := stays.prev
	q.first.next = stays
	stays.prev = q.first
	q.last.next = moved
	moved.prev = q.last
	q.last = lastMoved
	lastMoved.next = nil
	return moved
}

// timesOutWithin reports whether w's deadline or wait limit is less than d away.
func (w *Waiter[C]) timesOutWithin(d time.Duration) bool {
	return !w.deadline.IsZero() && time.Until(w.deadline) < d
}

// reachesAgeOf reports whether, within the time soon, w will have waited for as long as a call that
// is leaving now. leaver is the start of that call.
//
// A cancellation can't be foreseen. So if the call was cancelled, a younger waiter is expected to
// be cancelled at the same age. An older waiter has already outlasted that age, and counts as
// patient. That keeps a waiter from being put back for ever.
func (w *Waiter[C]) reachesAgeOf(leaver clock.Instant, soon time.Duration) bool {
	youngerBy := w.began.Sub(leaver)
	return youngerBy >= 0 && youngerBy < soon
}
