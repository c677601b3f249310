package waitlist

import (
	"hash/maphash"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/lua"
)

// pauseAfter is how long a client keeps a lock busy before it looks for waiters that no release
// counts. They listen at a replica or another node, or they poll.
const pauseAfter = time.Second

// sharedFor is how long a client remembers that somebody else has wanted a lock.
const sharedFor = 2 * time.Second

// Turns are the last turns of a client. The table has a fixed size, so that a million names need
// neither memory nor a timer. A name that pushes another one out costs that one its order once.
type Turns struct {
	slots [256]turn
}

type turn struct {
	name      uint64
	side      Side
	ended     clock.Instant
	length    time.Duration
	busySince clock.Instant
	fresh     bool // no attempt has followed yet
	heard     bool // another client has got the message of its release
	sharedTo  clock.Instant
	lookAt    clock.Instant
}

// Side tells apart the locks under one name. The read and the write lock are two kinds that share
// their turns. Each variant, which is a set of values of a grouped lock, has its own.
type Side struct{ Kind, Variant string }

var seed = maphash.MakeSeed()

// of returns the turn of a line, or with add a new one; else nil.
func (ts *Turns) of(name, variant string, now clock.Instant, add bool) *turn {
	hash := maphash.String(seed, name)
	if variant != "" {
		hash ^= maphash.String(seed, variant)
	}
	t := &ts.slots[hash%uint64(len(ts.slots))]
	switch {
	case t.name == hash:
	case add:
		*t = turn{name: hash, busySince: now}
	default:
		return nil
	}
	return t
}

// End is called when the server has confirmed the release that ends a turn. listeners is how many
// other clients got its message.
func (ts *Turns) End(name string, side Side, now clock.Instant, length time.Duration, listeners int) {
	t := ts.of(name, side.Variant, now, true)
	t.side, t.ended, t.length, t.fresh, t.heard = side, now, length, true, listeners > 0
}

// Refused is called when somebody else was in the way of an attempt.
func (ts *Turns) Refused(name, variant string, now clock.Instant) {
	ts.of(name, variant, now, true).sharedTo = now.Add(sharedFor)
}

// Shared says whether that has happened lately, to a lock without variants.
func (ts *Turns) Shared(name string, now clock.Instant) bool {
	t := ts.of(name, "", now, false)
	return t != nil && now < t.sharedTo
}

// Ask is called when an attempt is sent. It completes the terms, and returns what Shared would.
// The terms must have their Number.
func (ts *Turns) Attempt(name string, now clock.Instant, terms *lua.LineTerms) (shared bool) {
	reads := terms.Want == lua.WantToRead
	t := ts.of(name, terms.Variant, now, reads)
	if t == nil {
		return false
	}
	if terms.Looks = reads && now >= t.lookAt; terms.Looks {
		t.lookAt = now.Add(Grace)
	}
	keepsPlace := terms.Number != 0 && t.side != Side{terms.Kind, terms.Variant} // the turn was not its own
	if terms.Turn = t.length; t.fresh && !keepsPlace {
		terms.AfterTurn, t.fresh = now.Sub(t.ended) <= Grace, false
		terms.Counts, terms.Blind = terms.AfterTurn && t.heard, terms.AfterTurn && now.Sub(t.busySince) >= pauseAfter
		polls := terms.Publish == ""
		if terms.Blind || !terms.AfterTurn || polls && now < t.sharedTo { // there each release is a pause
			t.busySince = now
		}
	}
	return now < t.sharedTo
}

// SinceLast is how long ago the client's last turn at a lock without variants ended, or
// clock.Forever.
func (ts *Turns) SinceLast(name string, now clock.Instant) time.Duration {
	if t := ts.of(name, "", now, false); t != nil && t.ended > 0 {
		return now.Sub(t.ended)
	}
	return clock.Forever
}
