package wait

import "time"

// Under steady calls with a limit, each first waiter of a long queue is about to leave. If an
// attempt takes longer than that waiter has left, no attempt ever brings the lock, even if the lock
// is free. So when first waiters keep missing their replies, the waiters that would miss theirs
// next go to the back of the queue. docs/contributing/turns.md has the rules and their price.

// recordMiss runs when the call's time has run out during an attempt, which has then failed: its
// reply has not come, or its grant came too late for the caller. For a first waiter, that is a
// miss, unless the reply was quick. Near Redis, one of the next waiters has enough time for its
// attempt anyway.
//
// A single miss changes no order, because any caller can leave at a bad moment. After a second miss
// within SlowReply, the nearest waiter with time to spare comes next, if there is such a waiter.
func (w *Waiter[C]) recordMiss() {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	q := w.queue
	now := w.session.Now()
	attemptBegan := max(w.began, w.slowAt.Add(-SlowReply))
	if q == nil || q.first != w || now.Sub(attemptBegan) < quickReply {
		return
	}
	repeated := q.missedAt > 0 && now.Sub(q.missedAt) < SlowReply
	q.missedAt = now
	if !repeated {
		return
	}
	// The spare time is not derived from the round trip: one freeze would inflate that estimate, and a
	// hand-off needs no round trip at all.
	spare := min(now.Sub(w.began)/2, SlowReply)
	for other := w.next; other != nil; other = other.next {
		if !other.leavesSoonAfter(w, spare) {
			q.makeSecond(other)
			return
		}
	}
}

// leavesSoonAfter reports whether w will probably leave within soon after leaver, which leaves now.
//
// A cancellation can't be foreseen. So if leaver was cancelled, a younger waiter is expected to be
// cancelled at the same age. An older waiter has already outlasted that age, and counts as patient.
// That keeps a waiter from being put back for ever.
func (w *Waiter[C]) leavesSoonAfter(leaver *Waiter[C], soon time.Duration) bool {
	if !w.deadline.IsZero() && time.Until(w.deadline) < soon {
		return true
	}
	wasCancelled := leaver.deadline.IsZero() || time.Until(leaver.deadline) > 0
	youngerBy := w.began.Sub(leaver.began)
	return wasCancelled && youngerBy >= 0 && youngerBy < soon
}

// makeSecond moves the waiters between the first waiter and w to the back, and keeps their order.
// The first waiter stays in place, because it uses the queue's subscription and its entry in the
// wait list until it leaves.
func (q *queue[C]) makeSecond(w *Waiter[C]) {
	from, to := q.first.next, w.prev
	if from == w {
		return
	}
	q.first.next = w
	w.prev = q.first
	q.last.next = from
	from.prev = q.last
	q.last = to
	to.next = nil
}
