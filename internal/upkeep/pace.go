package upkeep

import (
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/session"
)

// minCleanUpLimit is how many clean-up requests may be in flight after one has failed slowly.
// minDrainCleanUpLimit is the same for a client that is shutting down. With a larger minimum, or
// with faster growth, many clients behind one proxy do not recover from a load peak.
const (
	minCleanUpLimit      = 4
	minDrainCleanUpLimit = 64
)

// burstCleanUpLimit is how many clean-up requests may be in flight when a burst of them begins.
const burstCleanUpLimit = 32

// Each successful clean-up request raises the limit on such requests by one of these steps. So a
// round that uses the whole limit doubles it, adds a quarter, or adds a sixteenth.
const (
	fullStep  = 1.0
	smallStep = 1.0 / 4
	tinyStep  = 1.0 / 16
)

// CleanUpLimiter limits how many clean-ups a client has in flight at one master. A clean-up is a
// background request that releases or resolves what a failed call has left in Redis. Clean-ups are
// repeated when they time out, and no other limit covers them, so they alone could keep a server
// overloaded. After a slow failure the limit therefore starts small, and grows with each success.
//
// The client's mutex guards a CleanUpLimiter.
type CleanUpLimiter struct {
	session  *session.Session
	limit    float64 // the current limit
	maxLimit int     // the limit until a slow failure, and its upper bound
}

// NewCleanUpLimiter returns a limiter that allows maxLimit requests until one fails slowly.
func NewCleanUpLimiter(s *session.Session, maxLimit int) CleanUpLimiter {
	return CleanUpLimiter{session: s, limit: float64(maxLimit), maxLimit: maxLimit}
}

// LimitLocked returns how many clean-ups may be in flight.
//
// Close gets the full limit, because it has only one timeout for all releases. Drain has limited
// time too, but its rounds must still fit into a timeout: a pipeline fails as a whole, so a slow
// server would run the same scripts in each round.
func (l *CleanUpLimiter) LimitLocked() int {
	switch l.session.StateLocked() {
	case session.Closed:
		return l.maxLimit
	case session.Draining:
		return min(max(int(l.limit), minDrainCleanUpLimit), l.maxLimit)
	default:
		return int(l.limit)
	}
}

// LowerLimitForBurstLocked lowers the limit to burstCleanUpLimit, before the client sends many
// clean-up requests at once. At the full limit, the replies could take so long that the client
// closes its connections as dead. That would cause the same burst again.
func (l *CleanUpLimiter) LowerLimitForBurstLocked() { l.limit = min(l.limit, burstCleanUpLimit) }

// IsLimitReducedLocked reports whether fewer clean-ups than usual may be in flight.
func (l *CleanUpLimiter) IsLimitReducedLocked() bool { return l.LimitLocked() < l.maxLimit }

// CleanUpResults counts the outcomes of one round of clean-ups, the background requests that
// release what failed calls have left in Redis.
type CleanUpResults struct {
	Succeeded, Failed int
	InFlight          int // all clean-ups that were in flight, including these
	Took              time.Duration
}

// CountResult counts one clean-up request as succeeded or failed. An unsent request has added no
// load, so it is not counted. Otherwise each outage would lower the limit to its minimum.
func (c *CleanUpResults) CountResult(err error) {
	switch {
	case err == nil:
		c.Succeeded++
	case !conn.IsNotSent(err):
		c.Failed++
	}
}

// AdaptLimitLocked adapts the limit on clean-up requests to the results of one round. A slow
// failure lowers the limit to minCleanUpLimit, and successes raise it. A quick failure is no sign
// of an overload, and changes nothing.
func (l *CleanUpLimiter) AdaptLimitLocked(c CleanUpResults) {
	slowFailure := l.session.Config.Timeout / 3
	if c.Failed > 0 && c.Took > slowFailure {
		l.limit = minCleanUpLimit
		return
	}
	if c.InFlight <= int(l.limit)/2 { // half of the limit was unused, so a higher limit is untested
		return
	}
	if l.session.StateLocked() == session.Draining { // Drain has little time, so slow successes count fully
		l.limit = float64(l.LimitLocked() + c.Succeeded)
	} else {
		l.limit += float64(c.Succeeded) * l.limitGrowthPerSuccess(c.Took)
	}
	l.limit = min(l.limit, float64(l.maxLimit))
}

// limitGrowthPerSuccess returns how much one success adds to the limit. A slow success must not
// lower the limit, or a client with a slow network would keep a small limit forever.
func (l *CleanUpLimiter) limitGrowthPerSuccess(took time.Duration) float64 {
	timeout := l.session.Config.Timeout
	quickSuccess := timeout / 6
	switch {
	case took <= quickSuccess:
		return fullStep
	case took <= timeout:
		return smallStep
	default: // only a round of several pipelines succeeds so late; the server's queue is nearly full
		return tinyStep
	}
}
