package window

import (
	"container/heap"
	"math"
	"time"
)

// NoDeadline is the deadline of a call that can wait for ever.
const NoDeadline = time.Duration(math.MaxInt64)

// Request describes a call that must wait for a credit.
type Request struct {
	Deadline time.Duration
	// Continues marks a call in which the server has invested already: the call has been refused and
	// asks again, or it holds a part of a multi-lock. Other owners may be waiting behind such a call.
	Continues bool
}

// Ticket is the place of one call in the queue of a window.
type Ticket struct {
	// Ready is closed when the call has got its credit.
	Ready chan struct{}

	// Guarded by the window's mutex.

	deadline time.Duration
	credit   Credit
	list     *ticketList // nil: the ticket has left the queue
	index    int
	key      time.Duration // the lowest key of a list is served first
	number   uint64        // orders equal keys by arrival
}

// queue holds the tickets of one window, in four lists.
type queue struct {
	continuing ticketList // by arrival
	timely     ticketList // by the time at which they become late
	unlimited  ticketList // by arrival
	late       ticketList // the latest deadline first, which is usually the newest call

	added, served uint64
}

func (q *queue) len() int {
	return len(q.continuing) + len(q.timely) + len(q.unlimited) + len(q.late)
}

// add queues a call. reserve is the time that the call needs after it has got its credit.
func (q *queue) add(now time.Duration, r Request, reserve time.Duration) *Ticket {
	q.added++
	t := &Ticket{Ready: make(chan struct{}), deadline: r.Deadline, number: q.added}
	switch {
	case r.Continues:
		q.continuing.insert(t, now)
	case r.Deadline == NoDeadline:
		q.unlimited.insert(t, now)
	default:
		q.timely.insert(t, now+(r.Deadline-now-reserve)/4)
	}
	return t
}

// next removes and returns the ticket to serve. The queue must not be empty.
//
// The lists are served in the order of their fields. So that a stream of calls can't starve the
// lists behind it, timely and unlimited each come first once in eight times.
func (q *queue) next(now time.Duration) *Ticket {
	for len(q.timely) > 0 && q.timely[0].key < now {
		t := q.timely[0]
		t.remove()
		q.late.insert(t, -t.deadline)
	}
	q.served++
	preferred := &q.continuing
	switch q.served % 8 {
	case 0:
		preferred = &q.unlimited
	case 4:
		preferred = &q.timely
	}
	list := &q.late
	for _, candidate := range []*ticketList{preferred, &q.continuing, &q.timely, &q.unlimited} {
		if len(*candidate) > 0 {
			list = candidate
			break
		}
	}
	t := (*list)[0]
	t.remove()
	return t
}

func (t *Ticket) remove() {
	heap.Remove(t.list, t.index)
	t.list = nil
}

// ticketList is a heap.Interface.
type ticketList []*Ticket

func (l *ticketList) insert(t *Ticket, key time.Duration) {
	t.list = l
	t.key = key
	heap.Push(l, t)
}

func (l *ticketList) Len() int { return len(*l) }

func (l *ticketList) Less(i, j int) bool {
	a, b := (*l)[i], (*l)[j]
	if a.key != b.key {
		return a.key < b.key
	}
	return a.number < b.number
}

func (l *ticketList) Swap(i, j int) {
	all := *l
	all[i], all[j] = all[j], all[i]
	all[i].index = i
	all[j].index = j
}

func (l *ticketList) Push(ticket any) {
	t := ticket.(*Ticket)
	t.index = len(*l)
	*l = append(*l, t)
}

func (l *ticketList) Pop() any {
	last := len(*l) - 1
	t := (*l)[last]
	(*l)[last] = nil
	*l = (*l)[:last]
	if last == 0 {
		*l = nil // a peak must not keep its memory
	}
	return t
}
