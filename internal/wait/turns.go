package wait

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/waitlist"
	"github.com/redlatch/redlatch/lua"
)

// This file gives access to the client's record of its turns, which outlives the wait queues. A
// turn lasts from a grant by Redis, through any hand-offs within the client, to the release in
// Redis.

// maxRoundTrip caps the round trip that the client reports to the wait list, and so the time for
// which the list waits for this client after notifying it. A stall makes a round trip very long,
// but says nothing about the distance to Redis.
const maxRoundTrip = 10 * waitlist.Grace

// Release describes a release that Redis has confirmed, and that completes a turn of this client.
type Release struct {
	Side      waitlist.Side // which of the locks under the name was held, such as read or write
	Length    time.Duration // how long the turn counts as; each waiting Java process gets as long
	Sent      clock.Instant // when the release request was sent
	Receivers int           // how many other clients received the release message
}

// EndTurnLocked records the end of the client's turn at a lock. An attempt that follows immediately
// then goes to the end of the wait list.
func (qs *Queues[C]) EndTurnLocked(name string, now clock.Instant, r Release) {
	qs.recordRoundTripLocked(now.Sub(r.Sent))
	qs.turns.End(name, r.Side, now, r.Length, r.Receivers)
}

// recordRoundTripLocked updates the client's estimate of the round trip. The estimate at most
// doubles with each sample, because one slow reply says little about the distance to Redis.
func (qs *Queues[C]) recordRoundTripLocked(sample time.Duration) {
	if qs.roundTrip > 0 {
		sample = min(sample, 2*qs.roundTrip)
	}
	qs.roundTrip = min(sample, maxRoundTrip)
}

// OthersWaitLocked reports whether another process has recently competed for the lock.
func (qs *Queues[C]) OthersWaitLocked(name string) bool {
	return qs.turns.Shared(name, qs.session.Now())
}

// OwesTurnLocked reports whether the client's next attempt for a lock must go through the wait
// list, to give other clients a turn. A call that takes several locks in one request has no Waiter
// and bypasses the wait list, so it must then leave this lock to a call with a Waiter.
func (qs *Queues[C]) OwesTurnLocked(name string, now clock.Instant) bool {
	return qs.turns.Owes(name, now)
}

// RecordAttemptLocked records an attempt by a call that may wait but has no Waiter, so that the
// client still knows how long it has kept the lock busy. OwesTurnLocked must be false for the lock.
func (qs *Queues[C]) RecordAttemptLocked(name string, now clock.Instant) {
	qs.turns.Attempt(name, now, &lua.LineTerms{Want: lua.WantAll, Publish: "PUBLISH"})
}
