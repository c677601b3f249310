package waitlist

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/lua"
)

const (
	// Grace is how long a free lock waits for those whose turn it is. The script has the same
	// number.
	Grace = 30 * time.Millisecond
	// Stall is how long the line waits for the answer of a waiter that can't be served yet. The script
	// has the same number.
	Stall = 500 * time.Millisecond
)

type state uint8

const (
	asking   state = iota // an attempt is under way, or none was made yet
	waiting               // what it wants is taken
	heldBack              // that is free, but somebody else is first
	called                // it must ask at once
)

// Place is what a waiter knows of its place in a line.
type Place struct {
	want   lua.LineWant
	trip   time.Duration // of its last attempt
	number int64         // it outlasts the entry, so that one who was dropped comes back to its place
	role   lua.LineRole

	state     state
	askAt     clock.Instant
	silenceAt clock.Instant // when the silence after a release is too long; clock.Never: there is none
	heardAt   clock.Instant // the last release
	heard     bool          // a release since the last attempt was sent
}

// NewPlace is that of a waiter that has not asked yet.
func NewPlace(want lua.LineWant) Place {
	return Place{want: want, role: lua.AsksLater, askAt: clock.Never, silenceAt: clock.Never}
}

// Ask is called when an attempt is sent. It completes the terms.
func (p *Place) Attempt(now clock.Instant, t *lua.LineTerms) {
	if t.Number, t.Released = p.number, p.silenceAt != clock.Never; t.Released {
		t.Ago = now.Sub(p.heardAt)
	}
	p.state, p.role, p.askAt, p.silenceAt, p.heard = asking, lua.AsksLater, clock.Never, clock.Never, false
}

// Granted is called when an attempt has brought what it wanted. The next one enters anew.
func (p *Place) Granted() { p.number = 0 }

// Refused is called with any other answer. ttl is -1 ms if nothing ends by itself. Messages can
// overtake the answer, so what they have said since Ask still counts.
func (p *Place) Refused(now clock.Instant, trip, ttl time.Duration, answer lua.LinePlace) {
	p.trip, p.number, p.role = trip, answer.Number, min(p.role, answer.Role)
	switch {
	case p.state == called:
	case answer.HeldBack > 0: // it was free after any release that was heard
		p.state, p.askAt, p.silenceAt = heldBack, now.Add(answer.HeldBack), clock.Never
	case p.heard && answer.Role == lua.AsksFirst:
		p.state = called
	default:
		p.state, p.askAt = waiting, min(p.askAt, p.after(now, ttl))
	}
}

// Released is called for each message that says that something has become free.
func (p *Place) Released(now clock.Instant) {
	p.heard, p.heardAt, p.silenceAt = true, now, min(p.silenceAt, now.Add(p.delay()))
	if p.role == lua.AsksFirst && p.state != asking {
		p.state = called
	}
}

// Told is called for each message of the line.
func (p *Place) Received(now clock.Instant, news lua.LineNews) {
	p.role = min(p.role, news.Role)
	if news.Called || p.state != asking && p.number != 0 && news.First > p.number { // the latter has no entry any more
		p.state = called
	}
	if p.state == called || !news.State {
		return
	}
	p.silenceAt = clock.Never
	switch {
	case p.state == asking && news.Spare >= p.want: // the answer can be older, and say that nothing is free
		p.askAt = now.Add(p.delay())
	case p.state == asking:
		p.askAt = p.after(now, news.TTL)
	case p.state == heldBack && (news.Spare >= p.want || p.role == lua.AsksFirst):
	case news.Spare >= p.want:
		p.state, p.askAt = heldBack, min(p.askAt, now.Add(p.delay()))
	case p.role == lua.AsksFirst: // the holder that it knows of can be there still
		p.askAt = min(p.askAt, p.after(now, news.TTL))
	default:
		p.state, p.askAt = waiting, p.after(now, news.TTL)
	}
}

// Deaf is called while the server refuses the channel of the line. No call reaches the waiter then,
// so it asks after each release, and before the line takes it for dead.
func (p *Place) Unsubscribed(now clock.Instant) {
	p.role, p.askAt = lua.AsksFirst, min(p.askAt, now.Add(Stall))
}

// AskAt is when the waiter must ask, unless a message changes that. It can be clock.Never.
func (p *Place) AttemptAt() clock.Instant {
	if p.state == called {
		return 0
	}
	return min(p.askAt, p.silenceAt)
}

// HeldBack says whether the waiter would probably be served if there were no line.
func (p *Place) HeldBack() bool { return p.state == heldBack }

// delay is how long the waiter leaves to those before it.
func (p *Place) delay() time.Duration {
	switch p.role {
	case lua.AsksFirst:
		return 0
	case lua.AsksSecond:
		return p.trip + Grace/2
	default:
		return p.trip + Grace
	}
}

// after is when the waiter asks for something that ends by itself. Redis expires a key at the end
// of its last millisecond.
func (p *Place) after(now clock.Instant, ttl time.Duration) clock.Instant {
	if ttl == -time.Millisecond || ttl > clock.Forever/2 {
		return clock.Never
	}
	return now.Add(max(ttl, 0) + time.Millisecond + p.delay())
}
