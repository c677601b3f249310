package demo

import (
	"sort"
	"sync"
	"time"
)

// EventKind says what a worker did.
type EventKind string

// The kinds of events. If a kind sets Event.Took, its comment says what Took measures.
const (
	Waiting   EventKind = "waiting"   // asks for the lock
	Acquired  EventKind = "acquired"  // has the lock after waiting for Took
	Released  EventKind = "released"  // is about to release the lock after holding it for Took
	Crashed   EventKind = "crashed"   // ended without a release; the lock stays valid for Took
	Restarted EventKind = "restarted" // starts again as a new client
	Lost      EventKind = "lost"      // lost the lock during the section, after holding it for Took
	Overlap   EventKind = "overlap"   // found another worker inside, so the lock does not work
	Left      EventKind = "left"      // ended normally
	Failed    EventKind = "failed"    // ended because of the error in Detail
)

// Mode says whether a critical section reads or writes under a read/write lock. Mode is empty for
// other locks.
type Mode string

// The modes.
const (
	Reads  Mode = "read"
	Writes Mode = "write"
)

// Event is one step of one worker.
type Event struct {
	At      time.Duration // since the start of the demo
	Worker  string
	Kind    EventKind
	Section int // per worker, from 1; 0 if the event belongs to none
	Mode    Mode
	Took    time.Duration
	Detail  string
}

// state is a worker's current activity, such as waiting for the lock or holding the lock.
type state int

const (
	idle state = iota
	waits
	holds
	reads // holds the lock as a reader
	dead  // crashed, and its lease is not over
	ended // left, failed, or crashed and its lease is over
)

// stateAfter maps each kind of event to the worker's next state. Readers are an exception: after
// Acquired, their state is reads. Overlap has no entry, because it does not change the state.
var stateAfter = map[EventKind]state{
	Waiting: waits, Acquired: holds, Released: idle, Lost: idle, Crashed: dead, Restarted: idle, Left: ended, Failed: ended,
}

// segment is a part of a worker's timeline: a state, and the time at which that state began.
type segment struct {
	state state
	from  time.Duration
}

// span is the time during which a worker held the lock.
type span struct {
	worker           string
	waiting          time.Duration // when the worker began to wait
	from, to         time.Duration
	reading          bool // other readers may be inside
	crashed, expired bool // the worker crashed or lost the lock instead of releasing it
	crashedAt        time.Duration
}

// row holds the timeline and the counts of one worker.
type row struct {
	name     string
	segments []segment // by time; the first one starts at 0
	sections int       // sections that ended with a release
	read     int       // how many of those sections only read
	done     Share     // the worker's own count of its sections
	span     span      // the current or most recent hold
}

// enter adds the state s to the worker's timeline. It does nothing if the timeline already has a
// state that begins after from. This can happen after a crash, because the board records the end of
// the crashed worker's lease in advance.
func (r *row) enter(s state, from time.Duration) {
	if from >= r.segments[len(r.segments)-1].from {
		r.segments = append(r.segments, segment{s, from})
	}
}

// at returns the segment of the timeline that contains the time t.
func (r *row) at(t time.Duration) segment {
	next := sort.Search(len(r.segments), func(i int) bool { return r.segments[i].from > t })
	return r.segments[max(next, 1)-1]
}

// Board records the events and passes them to the viewer. It is safe for concurrent use.
type Board struct {
	start  time.Time
	viewer Viewer

	// mu guards the fields below. The board holds mu while it calls the viewer, so that the viewer
	// gets the events in order.
	mu       sync.Mutex
	rows     []*row
	spans    []span // the holds that have ended
	overlaps int    // overlaps that the workers reported
	lost     int
}

func newBoard(workers []string, wallClock bool, v Viewer) *Board {
	b := &Board{start: time.Now(), viewer: v}
	if wallClock {
		b.start = b.start.Round(0)
	}
	for _, name := range workers {
		b.rows = append(b.rows, &row{name: name, segments: []segment{{state: idle}}})
	}
	return b
}

// Now returns the time since the start of the demo.
func (b *Board) Now() time.Duration { return time.Since(b.start) }

// since converts a wall-clock time from the JVM to the time since the start of the demo.
func (b *Board) since(at time.Time) time.Duration { return at.Sub(b.start) }

// report records an event that happens now.
func (b *Board) report(e Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e.At = b.Now()
	b.recordLocked(e)
}

// record records an event that happened at e.At.
func (b *Board) record(e Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.recordLocked(e)
}

func (b *Board) recordLocked(e Event) {
	r := b.rowLocked(e.Worker)
	switch e.Kind {
	case Waiting:
		r.span = span{worker: r.name, waiting: e.At, reading: e.Mode == Reads}
	case Acquired:
		e.Took = e.At - r.span.waiting
		r.span.from = e.At
	case Released, Lost, Crashed:
		if e.Kind == Crashed {
			r.span.crashed, r.span.crashedAt, r.span.to = true, e.At, e.At+e.Took
		} else {
			e.Took = e.At - r.span.from
			r.span.to = e.At
		}
		r.span.expired = e.Kind == Lost
		b.spans = append(b.spans, r.span)
	}
	switch e.Kind {
	case Released:
		r.sections++
		if e.Mode == Reads {
			r.read++
		}
	case Lost:
		b.lost++
	case Overlap:
		b.overlaps++
	}
	if s, changes := stateAfter[e.Kind]; changes {
		if s == holds && e.Mode == Reads {
			s = reads
		}
		r.enter(s, e.At)
	}
	if e.Kind == Crashed {
		r.enter(ended, r.span.to)
	}
	b.viewer.Event(e)
}

func (b *Board) rowLocked(name string) *row {
	for _, r := range b.rows {
		if r.name == name {
			return r
		}
	}
	panic("demo: no worker " + name)
}

// setShare stores how many critical sections a worker has completed, as counted by that worker.
func (b *Board) setShare(worker string, done Share) {
	b.mu.Lock()
	defer b.mu.Unlock()
	done.Worker = worker
	b.rowLocked(worker).done = done
}

// addOverlap counts an overlap that a worker reports without an event.
func (b *Board) addOverlap() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.overlaps++
}
