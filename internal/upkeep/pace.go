package upkeep

import (
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/session"
)

// After a slow failure, so many clean-ups go out together. With a larger smallestPace, or with
// faster growth, a fleet does not recover from a peak behind a proxy.
const (
	smallestPace      = 4
	smallestDrainPace = 64
)

// burstPace is the size after Pace.RestartLocked.
const burstPace = 32

// Each clean-up that succeeds adds one of these steps to the size. So a full round doubles the
// size, adds a quarter, or adds a sixteenth.
const (
	fullStep  = 1.0
	smallStep = 1.0 / 4
	tinyStep  = 1.0 / 16
)

// Pace limits how many clean-ups a client has in flight at one master. Clean-ups need no credit,
// and are repeated when they time out, so those of a fleet could keep an overload alive by
// themselves. After a slow failure they therefore start small, and grow with their success.
//
// The client's mutex guards a Pace.
type Pace struct {
	session *session.Session
	size    float64
	most    int
}

// NewPace returns a Pace that allows most clean-ups at a time, until a slow failure.
func NewPace(s *session.Session, most int) Pace {
	return Pace{session: s, size: float64(most), most: most}
}

// SizeLocked returns how many clean-ups may be in flight.
//
// Close is not paced, because it has only one timeout for all releases. A drain's time is limited
// too, but its rounds must still fit into a timeout: a pipeline fails as a whole, so a slow server
// would run the same scripts in each round.
func (p *Pace) SizeLocked() int {
	switch p.session.StateLocked() {
	case session.Closed:
		return p.most
	case session.Draining:
		return min(max(int(p.size), smallestDrainPace), p.most)
	default:
		return int(p.size)
	}
}

// RestartLocked lowers the size for a burst of clean-ups that has no other pace. A full round could
// take so long that the client gives up its connections, and so causes the same burst again.
func (p *Pace) RestartLocked() { p.size = min(p.size, burstPace) }

// ReducedLocked reports whether fewer clean-ups than usual may be in flight.
func (p *Pace) ReducedLocked() bool { return p.SizeLocked() < p.most }

// CleanUps describes clean-ups that were started together, and have returned.
type CleanUps struct {
	Succeeded, Failed int
	InFlight          int // all clean-ups that were in flight, including these
	Took              time.Duration
}

// Add counts the result of one clean-up. A clean-up that was never sent has added no load, so it
// does not count as failed. Otherwise each outage would end with the smallest pace.
func (c *CleanUps) Add(err error) {
	switch {
	case err == nil:
		c.Succeeded++
	case !conn.NotSent(err):
		c.Failed++
	}
}

// RecordLocked adapts the size. A slow failure makes the size smallest, and successes make it grow.
// A quick failure is no sign of an overload, and changes nothing.
func (p *Pace) RecordLocked(c CleanUps) {
	slowFailure := p.session.Config.Timeout / 3
	if c.Failed > 0 && c.Took > slowFailure {
		p.size = smallestPace
		return
	}
	if c.InFlight <= int(p.size)/2 { // so few prove nothing about a larger size
		return
	}
	if p.session.StateLocked() == session.Draining { // its time is limited, so slow successes count fully
		p.size = float64(p.SizeLocked() + c.Succeeded)
	} else {
		p.size += float64(c.Succeeded) * p.step(c.Took)
	}
	p.size = min(p.size, float64(p.most))
}

// step returns how much a success adds to the size. A slow success must not shrink the size, or a
// distant client would stay small for good.
func (p *Pace) step(took time.Duration) float64 {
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
