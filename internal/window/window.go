package window

import (
	"sync"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

// Window belongs to one master. It is safe for concurrent use.
type Window struct {
	mu         sync.Mutex
	sizer      sizer
	queue      queue
	inFlight   int
	generation uint32        // see Forget
	fullAt     clock.Instant // when a call last waited for a credit
	repliedAt  clock.Instant

	// One request in flight is watched, so that an overdue reply is noticed before it arrives.
	watching     bool
	watchedSince clock.Instant
	batched      bool // requests wait for replicas, so their age says nothing
}

// New returns a wide window.
func New() *Window {
	return &Window{sizer: sizer{size: wide, growth: 1, tolerance: minTolerance}}
}

// Credit allows one request. Its holder must call Replied or Return once. The zero value is no
// credit.
type Credit struct {
	window     *Window
	taken      clock.Instant
	timeLeft   time.Duration // of its call, when the call asked for the credit
	inFlight   int32
	generation uint32
}

// Valid reports whether c is a credit.
func (c Credit) Valid() bool { return c.window != nil }

// Take returns a credit if one is free and no other call waits, and otherwise the zero value.
func (w *Window) Take(now, deadline clock.Instant) Credit {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.queue.len() > 0 {
		return Credit{}
	}
	if now.Sub(max(w.fullAt, w.sizer.slowAt)) >= calmAfter {
		w.sizer.widen()
	}
	if w.overdueLocked(now) {
		w.sizer.capAt(now, w.inFlight, now.Sub(w.watchedSince))
	}
	if !w.hasRoomLocked() {
		return Credit{}
	}
	return w.issueLocked(now, deadline.Sub(now))
}

// Enqueue lets a call wait for a credit. The caller must call Leave.
func (w *Window) Enqueue(now clock.Instant, r Request) *Ticket {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := w.queue.add(now, r, 2*(w.sizer.base+toleranceFor(r.Deadline.Sub(now))))
	w.serveLocked(now)
	return t
}

// Leave ends the wait of a ticket. It returns the ticket's credit if Ready is closed, and otherwise
// the zero value.
func (w *Window) Leave(now clock.Instant, t *Ticket) Credit {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fullAt = now
	if t.list != nil {
		t.remove()
	}
	return t.credit
}

// Replied returns the credit of a request whose reply has arrived now.
//
// batchTrip is 0, unless the request has travelled in a batch that waits for replicas. Then it is
// the server's time for that batch: slow replicas are no reason to send fewer requests.
func (c Credit) Replied(now clock.Instant, batchTrip time.Duration) {
	w := c.window
	w.mu.Lock()
	defer w.mu.Unlock()
	if c.generation != w.generation {
		return
	}
	w.repliedAt = now
	w.batched = batchTrip > 0
	r := sample{sent: c.taken, trip: max(now.Sub(c.taken), 1), timeLeft: c.timeLeft, inFlight: int(c.inFlight)}
	if w.batched {
		r.trip = min(r.trip, batchTrip)
		r.batched = true
	}
	w.sizer.observe(now, r, w.inFlight, w.queue.len())
	w.freeLocked(now, c)
}

// Return returns a credit that was not used, or whose request says nothing about the server's load.
func (c Credit) Return(now clock.Instant) {
	w := c.window
	w.mu.Lock()
	defer w.mu.Unlock()
	if c.generation == w.generation {
		w.freeLocked(now, c)
	}
}

func (w *Window) freeLocked(now clock.Instant, c Credit) {
	w.inFlight--
	if c.taken >= w.watchedSince {
		w.watching = false
	}
	w.serveLocked(now)
}

// Waiting returns how many calls wait for a credit.
func (w *Window) Waiting() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.queue.len()
}

// LastReply returns when the server last answered a request with a credit.
func (w *Window) LastReply() clock.Instant {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.repliedAt
}

// Forget frees all credits, because their connection was replaced. The size stays: a wide window
// would flood a server that has just begun to answer again.
func (w *Window) Forget(now clock.Instant) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.generation++
	w.inFlight = 0
	w.watching = false
	w.serveLocked(now)
}

// overdueLocked reports whether the watched request has been in flight for too long. Before the
// first reply nothing is known of the server's distance.
func (w *Window) overdueLocked(now clock.Instant) bool {
	return w.watching && !w.batched && w.sizer.base > 0 && now.Sub(w.watchedSince) > w.sizer.target()
}

func (w *Window) hasRoomLocked() bool { return w.inFlight < w.sizer.credits() }

func (w *Window) issueLocked(now clock.Instant, timeLeft time.Duration) Credit {
	w.inFlight++
	if !w.watching {
		w.watching = true
		w.watchedSince = now
	}
	return Credit{
		window: w, taken: now, timeLeft: timeLeft, generation: w.generation,
		inFlight: int32(w.inFlight), //nolint:gosec // at most widest
	}
}

func (w *Window) serveLocked(now clock.Instant) {
	for w.queue.len() > 0 && w.hasRoomLocked() {
		t := w.queue.next(now)
		t.credit = w.issueLocked(now, t.timeLeft)
		close(t.Ready)
	}
}
