package longhold

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

const (
	// maxEndedHolds is how many long holds of one lock a client remembers.
	maxEndedHolds = 8
	// An ended hold is remembered for this time, and for twice its own length beyond that.
	minHoldMemory = time.Hour
)

// endedHolds has the latest long holds of one lock that have ended, the earliest first. They show
// how long the lock's healthy holds last.
type endedHolds []endedHold

type endedHold struct {
	age      time.Duration // at the last reading that saw the hold
	forgetAt clock.Instant
}

func (e *endedHolds) add(age time.Duration, now clock.Instant) {
	if len(*e) == maxEndedHolds {
		*e = (*e)[1:]
	}
	*e = append(*e, endedHold{age, now.Add(minHoldMemory + 2*age)})
}

// usualAge returns the greatest age that two recent holds have reached, or 0. One long hold teaches
// nothing, because that hold may have hung.
func (e endedHolds) usualAge(now clock.Instant) time.Duration {
	var longest, second time.Duration
	for _, h := range e {
		if now < h.forgetAt {
			second = max(second, min(longest, h.age))
			longest = max(longest, h.age)
		}
	}
	return second
}
