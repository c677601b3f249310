package waitlist

import (
	"math/rand/v2"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/luacall"
)

const (
	// ownerChangesBeforePolling keeps a waiter from polling because of ordinary bad luck.
	ownerChangesBeforePolling = 3
	// longestStep separates a new owner's lease from a renewal, which by default moves the expiry
	// by 10 s. Beside longer holds, a poll would seldom meet a pause anyway.
	longestStep = 5 * time.Second
)

// valueTurnover is the evidence that other groups keep taking the values of a grouped lock's
// waiter. A release message alone is no evidence, because all values share a channel. The expiry of
// the wanted values must have moved too.
type valueTurnover struct {
	expiry       clock.Instant // of the latest known lease, late by up to a round trip
	seenAt       clock.Instant // when a refusal first showed that lease; 0 before the first refusal
	ownerChanges int           // how often the values have gone to another owner
	pollFrom     clock.Instant // the first half of a hold is unlikely to have a release
	pollUntil    clock.Instant
}

// GroupRefused follows Refused for the waiter of a grouped lock, and applies rule 9.
func (p *Place) GroupRefused(now clock.Instant, ttl time.Duration) {
	o := &p.valueTurnover
	if p.role != luacall.AsksFirst || p.number == 0 || p.roundTrip < Grace/2 {
		*o = valueTurnover{}
		return
	}
	if p.state == stateHeldBack || ttl <= 0 || ttl > clock.Forever/2 {
		return
	}
	expiry := now.Add(ttl)
	if expiry.Sub(o.expiry).Abs() > p.roundTrip {
		step := now.Sub(o.seenAt)
		if o.seenAt != 0 && p.releasedAt > o.seenAt && step < longestStep {
			o.ownerChanges++
			o.pollFrom = now.Add(step/2 - p.roundTrip)
			o.pollUntil = now.Add(max(2*step, yieldAfter))
		}
		o.expiry = expiry
		o.seenAt = now
	}
	if o.ownerChanges >= ownerChangesBeforePolling && now < o.pollUntil {
		// With a fixed delay, the attempts could miss each pause between holds of equal length.
		p.attemptAt = min(p.attemptAt, max(now, o.pollFrom).Add(rand.N(Grace)))
	}
}
