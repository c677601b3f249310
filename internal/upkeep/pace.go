package upkeep

import (
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/session"
)

// smallestPace is how many clean-ups may be in flight after a slow failure, and smallestDrainPace
// is the same for a client that is shutting down. With a larger smallestPace, or with faster
// growth, many clients behind one proxy do not recover from a load peak.
const (
	smallestPace      = 4
	smallestDrainPace = 64
)

// burstPace is the most clean-ups that may be in flight right after Pace.RestartLocked.
const burstPace = 32

// Each clean-up that succeeds adds one of these steps to the limit, Pace.size. So a round that uses
// the whole limit doubles it, adds a quarter, or adds a sixteenth.
const (
	fullStep  = 1.0
	smallStep = 1.0 / 4
	tinyStep  = 1.0 / 16
)

// Pace limits how many clean-ups a client has in flight at one master. A clean-up is a background
// request that releases or resolves what a failed call has left in Redis. The limit on acquisitions
// does not cover clean-ups, and they are repeated when they time out, so those of many clients
// could keep a server overloaded by themselves. After a slow failure the limit therefore starts
// small, and grows with each success.
//
// The client's mutex guards a Pace.
type Pace struct {
	session *session.Session
	size    float64 // the current limit
	maxSize int     // the limit until a slow failure, and its upper bound
}

// NewPace returns a Pace that allows maxSize clean-ups at a time, until a slow failure.
func NewPace(s *session.Session, maxSize int) Pace {
	return Pace{session: s, size: float64(maxSize), maxSize: maxSize}
}

// SizeLocked returns how many clean-ups may be in flight.
//
// Close gets the full limit, because it has only one timeout for all releases. Drain has limited
// time too, but its rounds must still fit into a timeout: a pipeline fails as a whole, so a slow
// server would run the same scripts in each round.
func (p *Pace) SizeLocked() int {
	switch p.session.StateLocked() {
	case session.Closed:
		return p.maxSize
	case session.Draining:
		return min(max(int(p.size), smallestDrainPace), p.maxSize)
	default:
		return int(p.size)
	}
}

// RestartLocked lowers the limit to burstPace, before a burst of clean-ups that nothing else slows
// down. A full round could take so long that the client closes its connections as dead, and so
// causes the same burst again.
func (p *Pace) RestartLocked() { p.size = min(p.size, burstPace) }

// ReducedLocked reports whether fewer clean-ups than usual may be in flight.
func (p *Pace) ReducedLocked() bool { return p.SizeLocked() < p.maxSize }

// CleanUps describes clean-ups that were started together, and have returned.
type CleanUps struct {
	Succeeded, Failed int
	InFlight          int // all clean-ups that were in flight, including these
	Took              time.Duration
}

// Add counts the result of one clean-up. A clean-up that was never sent has added no load, so it
// does not count as failed. Otherwise the limit would be smallestPace after each outage.
func (c *CleanUps) Add(err error) {
	switch {
	case err == nil:
		c.Succeeded++
	case !conn.NotSent(err):
		c.Failed++
	}
}

// RecordLocked adapts the limit to the results c. A slow failure lowers it to smallestPace, and
// successes raise it. A quick failure is no sign of an overload, and changes nothing.
func (p *Pace) RecordLocked(c CleanUps) {
	slowFailure := p.session.Config.Timeout / 3
	if c.Failed > 0 && c.Took > slowFailure {
		p.size = smallestPace
		return
	}
	if c.InFlight <= int(p.size)/2 { // half of the limit was unused, so a higher limit is untested
		return
	}
	if p.session.StateLocked() == session.Draining { // Drain has little time, so slow successes count fully
		p.size = float64(p.SizeLocked() + c.Succeeded)
	} else {
		p.size += float64(c.Succeeded) * p.growthStep(c.Took)
	}
	p.size = min(p.size, float64(p.maxSize))
}

// growthStep returns how much one success adds to the limit. A slow success must not lower the
// limit, or a client with a slow network would keep a small limit forever.
func (p *Pace) growthStep(took time.Duration) float64 {
	timeout := p.session.Config.Timeout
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
