package sim_test

import (
	"bytes"
	"container/heap"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"sync"
	"testing/synctest"
	"time"
)

// world has the events of one schedule. One goroutine, the driver, makes them happen one after the
// other. It goes on when all other goroutines wait for time or for an event. So nothing depends on
// who of them is faster, as far as the program under test allows it.
type world struct {
	rnd    *rand.Rand // of the driver alone
	began  time.Time
	events queue
	last   int

	hash   uint32 // of the whole trace
	lines  []line // the last ones of the trace
	buffer []byte
	faults []string
	// requestSent is when a client has sent the request that has arrived last.
	requestSent time.Time
	// lostTombstones were deleted with a server's data, most recently at lastLoss. unblocked are
	// those whose request was still on its way, and has arrived since.
	lostTombstones, unblocked []string
	lastLoss                  time.Time
	// peaceful: nothing goes wrong, and no message is late.
	peaceful bool
	// planned: no message is late, and all that happens is an operator's work on healthy servers.
	planned bool
	// onTime, unless it is nil, says whether a schedule with faults has no more late messages.
	onTime func() bool
	// meddle, unless it is nil, is told what a client has just sent.
	meddle func(c *conn, sent []byte)
	// refuses, unless it is nil, sees each new connection, and can also hold it up.
	refuses func(c *conn) bool
	// refusalOf, unless it is nil, returns the error that a command gets, or "".
	refusalOf func(command string) string

	mu      sync.Mutex // guards the rest
	written []*conn    // that clients have written to
	dialled []*attempt
	wake    chan struct{} // capacity one: there is something for the driver
	conns   int
}

func newWorld(seed uint64) *world {
	return &world{rnd: rand.New(rand.NewPCG(seed, 0)), began: time.Now(), wake: make(chan struct{}, 1)}
}

// event is something that happens at a time.
type event struct {
	at    time.Time
	order int // of those at one time
	do    func()
}

type queue []*event

func (q queue) Len() int      { return len(q) }
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q queue) Less(i, j int) bool {
	return q[i].at.Before(q[j].at) || q[i].at.Equal(q[j].at) && q[i].order < q[j].order
}
func (q *queue) Push(x any) { *q = append(*q, x.(*event)) }
func (q *queue) Pop() any {
	last := len(*q) - 1
	e := (*q)[last]
	*q = (*q)[:last]
	return e
}

// at plans an event. Only the driver may call it.
func (w *world) at(when time.Time, do func()) *event {
	w.last++
	e := &event{when, w.last, do}
	heap.Push(&w.events, e)
	return e
}

func (w *world) after(d time.Duration, do func()) *event { return w.at(time.Now().Add(d), do) }

// line is one line of the trace. Most of them are never read, so String puts them together.
type line struct {
	at      time.Duration
	text    string
	message []byte // what follows the text: a request or a reply
}

func (l line) String() string {
	message := bytes.ReplaceAll(l.message[:min(len(l.message), 400)], []byte("\r\n"), []byte(" "))
	return fmt.Sprintf("%10.3fms %s%s", float64(l.at)/1e6, l.text, message)
}

// log adds a line to the trace. Only the driver may call it.
func (w *world) log(format string, args ...any) { w.trace(fmt.Sprintf(format, args...), nil) }

func (w *world) trace(text string, message []byte) {
	l := line{time.Since(w.began), text, message}
	w.buffer = append(binary.LittleEndian.AppendUint64(w.buffer[:0], uint64(l.at)), text...) //nolint:gosec // any bits will do
	w.hash = crc32.Update(crc32.Update(w.hash, castagnoli, w.buffer), castagnoli, message)
	if w.lines = append(w.lines, l); len(w.lines) > keptLines {
		w.lines = slices.Delete(w.lines, 0, keptLines/2)
	}
}

const keptLines = 4000

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (w *world) fail(format string, args ...any) {
	w.log("FAULT: "+format, args...)
	w.faults = append(w.faults, fmt.Sprintf(format, args...))
}

// notify wakes the driver.
func (w *world) notify() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// run makes the events happen until done, or for as long as limit. check is called after each.
func (w *world) run(limit time.Duration, done func() bool, check func()) bool {
	end := time.Now().Add(limit)
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for {
		synctest.Wait()
		w.carry()
		check()
		now := time.Now()
		switch {
		case done():
			return true
		case !now.Before(end):
			return false
		case len(w.events) > 0 && !w.events[0].at.After(now):
			heap.Pop(&w.events).(*event).do()
			continue
		}
		next := end
		if len(w.events) > 0 && w.events[0].at.Before(end) {
			next = w.events[0].at
		}
		timer.Reset(next.Sub(now))
		select {
		case <-timer.C:
		case <-w.wake:
		}
	}
}

// idle lets the events of so much time happen, without a check.
func (w *world) idle(d time.Duration) { w.run(d, func() bool { return false }, func() {}) }

// clock is a server's clock, which has a speed of its own.
type clock struct {
	w     *world
	speed float64
}

func (c clock) Now() time.Time {
	return c.w.began.Add(time.Duration(float64(time.Since(c.w.began)) * c.speed))
}

func (c clock) AfterFunc(d time.Duration, f func()) func() bool {
	e := c.w.after(time.Duration(float64(d)/c.speed), nil)
	e.do = func() {
		if f != nil {
			f()
		}
	}
	return func() bool { open := f != nil; f = nil; return open }
}
