// Package schedule orders many things by the time of their next event. One timer can serve any
// number of them. It has no clock and no goroutines.
package schedule

import (
	"container/heap"
	"math"

	"github.com/redlatch/redlatch/internal/clock"
)

// Place is where a thing stands. Its zero value is: nowhere.
type Place[T any] struct {
	at            clock.Instant
	before, after T     // in its row
	inQueue       int32 // a row, or an index in the heap, see the constants; 0: it is not in the queue
	position      int32 // in its group
}

// These are values of Place.inQueue. From heapBegin on, it has an index in the heap.
const (
	nowhere   = 0
	rowsBegin = 1
	rows      = 3
	heapBegin = rowsBegin + rows
)

func short(i int) int32 { return int32(i) } //nolint:gosec // a process has less than 2³⁰ things

// Placed is a thing that a Queue can have.
type Placed[T any] interface {
	comparable
	Place() *Place[T]
}

// Queue has things in the order of their times. Its zero value is empty.
//
// Nearly all events have one of a few delays. Those with the same delay come in the order in which
// they were set, so a new one goes to the end of their row, or near it. That takes the same time
// for any number of events. Only the few others need a heap.
type Queue[T Placed[T]] struct {
	rows   [rows]row[T]
	others events[T]
	length int
}

// Len is the number of things.
func (q *Queue[T]) Len() int { return q.length }

// First is the thing whose time comes first. The queue must not be empty.
func (q *Queue[T]) First() (what T, at clock.Instant) {
	var nothing T
	at = math.MaxInt64
	if len(q.others) > 0 {
		what, at = q.others[0].what, q.others[0].at
	}
	for i := range q.rows {
		if first := q.rows[i].first; first != nothing && first.Place().at <= at {
			what, at = first, first.Place().at
		}
	}
	return what, at
}

// Set adds a thing, or changes its time. It returns true if it was added.
func (q *Queue[T]) Set(what T, at clock.Instant) (added bool) {
	added = !q.Remove(what)
	q.length++
	i, before, found := q.placeFor(at)
	if !found {
		heap.Push(&q.others, event[T]{at, what})
		return added
	}
	p := what.Place()
	p.at, p.inQueue = at, short(rowsBegin+i)
	q.rows[i].insertAfter(before, what)
	return added
}

// placeFor finds the row for an event, and the thing before it there.
func (q *Queue[T]) placeFor(at clock.Instant) (row int, before T, found bool) {
	// Of the rows that end before the event, the one that ends last leaves the most room for others.
	last := clock.Instant(math.MinInt64)
	for i := range q.rows {
		if end := q.rows[i].ends(); end <= at && end >= last {
			row, before, found, last = i, q.rows[i].last, true, end
		}
	}
	for i := 0; i < rows && !found; i++ {
		row = i
		before, found = q.rows[i].nearEnd(at)
	}
	return row, before, found
}

// Remove removes a thing. It returns false if it was not there.
func (q *Queue[T]) Remove(what T) bool {
	p := what.Place()
	switch in := int(p.inQueue); {
	case in == nowhere:
		return false
	case in < heapBegin:
		q.rows[in-rowsBegin].remove(what)
	default:
		heap.Remove(&q.others, in-heapBegin)
	}
	p.inQueue = nowhere
	q.length--
	return true
}

// row has things in the order of their times. Each knows its neighbours, so that no change takes
// long: others wait for the same mutex.
type row[T Placed[T]] struct{ first, last T }

// ends is the time of the last thing. An empty row ends before any time.
func (r *row[T]) ends() clock.Instant {
	var nothing T
	if r.last == nothing {
		return math.MinInt64
	}
	return r.last.Place().at
}

// lookBack is how far from its end a row takes an event. Goroutines that overtake each other set
// their events a little out of order.
const lookBack = 64

// nearEnd finds the last thing that is not later than an event. If the whole row is later, it finds
// the zero value.
func (r *row[T]) nearEnd(at clock.Instant) (before T, found bool) {
	var nothing T
	before = r.last
	for range lookBack {
		if before == nothing || before.Place().at <= at {
			return before, true
		}
		before = before.Place().before
	}
	return nothing, false
}

// insertAfter puts a thing behind another one, or first if there is no other.
func (r *row[T]) insertAfter(before, what T) {
	var nothing T
	link := &r.first
	if before != nothing {
		link = &before.Place().after
	}
	p := what.Place()
	p.before, p.after, *link = before, *link, what
	if p.after == nothing {
		r.last = what
	} else {
		p.after.Place().before = what
	}
}

func (r *row[T]) remove(what T) {
	var nothing T
	p := what.Place()
	if p.before == nothing {
		r.first = p.after
	} else {
		p.before.Place().after = p.after
	}
	if p.after == nothing {
		r.last = p.before
	} else {
		p.after.Place().before = p.before
	}
	p.before, p.after = nothing, nothing
}

type event[T Placed[T]] struct {
	at   clock.Instant
	what T
}

// events implements heap.Interface.
type events[T Placed[T]] []event[T]

func (s events[T]) Len() int           { return len(s) }
func (s events[T]) Less(i, j int) bool { return s[i].at < s[j].at }

func (s events[T]) Swap(i, j int) {
	s[i], s[j] = s[j], s[i]
	s[i].what.Place().inQueue, s[j].what.Place().inQueue = short(heapBegin+i), short(heapBegin+j)
}

func (s *events[T]) Push(x any) {
	e := x.(event[T])
	e.what.Place().inQueue = short(heapBegin + len(*s))
	*s = append(*s, e)
}

func (s *events[T]) Pop() any {
	last := len(*s) - 1
	e := (*s)[last]
	(*s)[last], *s = event[T]{}, (*s)[:last]
	return e
}

// Groups has things by a key. A nil one stays empty.
type Groups[K comparable, T Placed[T]] map[K][]T

// Add adds a thing to a group.
func (g Groups[K, T]) Add(key K, what T) {
	if g != nil {
		what.Place().position = short(len(g[key]))
		g[key] = append(g[key], what)
	}
}

// Remove removes a thing from its group.
func (g Groups[K, T]) Remove(key K, what T) {
	same := g[key]
	if len(same) <= 1 {
		delete(g, key)
		return
	}
	last := len(same) - 1
	position := what.Place().position
	same[position] = same[last]
	same[position].Place().position = position
	clear(same[last:])
	g[key] = same[:last]
}
