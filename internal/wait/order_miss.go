package wait

import "time"

// Under steady calls with a limit, each first waiter of a long queue is about to leave. If an
// attempt takes longer than that waiter has left, no attempt ever brings the lock, even if the lock
// is free. So when first waiters keep missing their replies, the waiters that would miss theirs
// next go to the back of the queue. docs/contributing/turns.md has the rules and their price.

const (
	// shortestMiss is the least time that an attempt must have taken to count as a miss. With a faster
	// server, one of the next waiters has enough time for its attempt anyway.
	shortestMiss = 25 * time.Millisecond
	// missWindow is the time within which a second miss changes the order.
	missWindow = time.Second
	// maxSpareTime caps the time that a waiter must have left to keep its place after a miss.
	maxSpareTime = time.Second
)

// recordMiss runs after an attempt that failed because the call's time ran out: the reply has not
// come, or the grant came too late for the caller. For a first waiter, that is a miss, unless the
// attempt was shorter than shortestMiss.
//
// A single miss changes no order, because any caller can leave at a bad moment. After a second miss
// within missWindow, the nearest waiter with time to spare comes next, if there is such a waiter.
func (w *Waiter[C]) recordMiss() {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	q := w.queue
	now := w.session.Now()
	if q == nil || q.first != w || now.Sub(w.attemptBegan) < shortestMiss {
		return
	}
	repeated := q.missedAt > 0 && now.Sub(q.missedAt) < missWindow
	q.missedAt = now
	if !repeated {
		return
	}
	// The spare time is not derived from the round trip: one freeze would inflate that estimate, and a
	// hand-off needs no round trip at all.
	spare := min(now.Sub(w.began)/2, maxSpareTime)
	q.putBack(func(next *Waiter[C]) bool { return next.leavesSoonAfter(w, spare) })
}

// leavesSoonAfter reports whether w will probably leave its queue within the time soon. leaver is
// the waiter that is leaving now.
func (w *Waiter[C]) leavesSoonAfter(leaver *Waiter[C], soon time.Duration) bool {
	wasCancelled := leaver.deadline.IsZero() || time.Until(leaver.deadline) > 0
	return w.timesOutWithin(soon) || (wasCancelled && w.reachesAgeOf(leaver.began, soon))
}
