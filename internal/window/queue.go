package window

import (
	"container/list"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

// NoDeadline is the deadline of a call that can wait for ever.
const NoDeadline = clock.Never

// Request describes a call that must wait for a credit.
type Request struct {
	// Deadline ends the call's work under the lock, and WaitEnds only its wait.
	Deadline, WaitEnds clock.Instant
	// CallTime is all the time that the call has, from its start.
	CallTime time.Duration
	// Continues marks a call in which the server has invested already: the call has been refused and
	// asks again, or it holds a part of a multi-lock. Other owners may be waiting behind such a call.
	Continues bool
}

// Ticket is the place of one call in the queue of a window.
type Ticket struct {
	// Ready is closed when the call has got its credit.
	Ready chan struct{}

	// Guarded by the window's mutex.

	request  Request
	queuedAt clock.Instant
	credit   Credit
	list     *list.List // nil: the ticket has left the queue
	element  *list.Element
}

// queue holds the tickets of one window. Each list is in order of arrival.
type queue struct {
	continuing, timely, late list.List

	served uint64
	lateAt clock.Instant // when a call last became late
}

func (q *queue) len() int { return q.continuing.Len() + q.timely.Len() + q.late.Len() }

func (q *queue) add(now clock.Instant, r Request) *Ticket {
	t := &Ticket{Ready: make(chan struct{}), queuedAt: now, request: r}
	if r.Continues {
		t.appendTo(&q.continuing)
	} else {
		t.appendTo(&q.timely)
	}
	return t
}

// next removes and returns the ticket to serve, or nil if all calls are late and serveLate is
// false. The queue must not be empty.
//
// Continuing calls come first, but leave every eighth credit to the timely calls. Late calls get
// only credits that no other call wants, the newest first, because that call has the most time
// left.
func (q *queue) next(now clock.Instant, serveLate bool) *Ticket {
	for q.timely.Len() > 0 {
		oldest := q.timely.Front().Value.(*Ticket)
		if !q.isLate(now, oldest) {
			break
		}
		oldest.remove()
		oldest.appendTo(&q.late)
		q.lateAt = now
	}
	if !serveLate && q.late.Len() == q.len() {
		return nil
	}
	q.served++
	var chosen *list.Element
	switch {
	case q.timely.Len() > 0 && (q.continuing.Len() == 0 || q.served%8 == 0):
		chosen = q.timely.Front()
	case q.continuing.Len() > 0:
		chosen = q.continuing.Front()
	default:
		chosen = q.late.Back()
	}
	t := chosen.Value.(*Ticket)
	t.remove()
	return t
}

// isLate reports whether newer calls may pass t. A call may wait for a third of the time to its
// deadline: the queue of a burst or of a pool of workers stops growing, and passing its calls would
// only starve them. If late calls wait, and a call has become late since t arrived, the overload is
// lasting. Then t may wait for only a sixth, because its work needs the rest. A wait limit does not
// cover the work, so t may use two thirds of that limit.
func (q *queue) isLate(now clock.Instant, t *Ticket) bool {
	patience := t.request.Deadline.Sub(t.queuedAt) / 6
	if q.late.Len() == 0 || q.lateAt < t.queuedAt {
		patience *= 2
	}
	return now.Sub(t.queuedAt) > min(patience, t.request.WaitEnds.Sub(t.queuedAt)/3*2)
}

func (t *Ticket) appendTo(l *list.List) {
	t.list = l
	t.element = l.PushBack(t)
}

func (t *Ticket) remove() {
	t.list.Remove(t.element)
	t.list = nil
}
