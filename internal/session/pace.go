package session

import "time"

// After a slow failure, so many clean-ups go out together.
const (
	smallestPace      = 4
	smallestDrainPace = 64
)

// Pace limits how many clean-ups a client has in flight at one master. Clean-ups need no credit,
// and are repeated when they time out, so those of a fleet could keep an overload alive by
// themselves. After a slow failure they therefore start small, and grow with their success.
//
// The client's mutex guards a Pace.
type Pace struct {
	session *Session
	size    float64
	most    int
}

// NewPace returns a Pace that allows most clean-ups at a time, until a slow failure.
func (s *Session) NewPace(most int) Pace { return Pace{session: s, size: float64(most), most: most} }

// SizeLocked returns how many clean-ups may be in flight.
//
// Close is not paced, because it has only one timeout for all releases. A drain's time is limited
// too, but its rounds must still fit into a timeout: a pipeline fails as a whole, so a slow server
// would run the same scripts in each round.
func (p *Pace) SizeLocked() int {
	switch p.session.StateLocked() {
	case Closed:
		return p.most
	case Draining:
		return min(max(int(p.size), smallestDrainPace), p.most)
	default:
		return int(p.size)
	}
}

// ReducedLocked reports whether fewer clean-ups than usual may be in flight.
func (p *Pace) ReducedLocked() bool { return p.SizeLocked() < p.most }

// CleanUps describes clean-ups that were sent together, and have returned.
type CleanUps struct {
	Succeeded, Failed int
	InFlight          int // all clean-ups that were in flight, including these
	Took              time.Duration
}

// RecordLocked adapts the size. In each round, quick successes double the size, and slow
// successes add a quarter. A round of several pipelines can succeed after more than a timeout. The
// server's queue is then nearly too long, so the size hardly grows. In a drain, slow successes
// double the size too.
//
// A quick failure changes nothing, because requests to an overloaded server also fail unsent. A
// slow success must not shrink the size, or a distant client would stay small for good.
func (p *Pace) RecordLocked(c CleanUps) {
	timeout := p.session.Config.Timeout
	switch {
	case c.Failed > 0 && c.Took > timeout/3:
		p.size = smallestPace
	case c.InFlight <= int(p.size)/2: // so few prove nothing about a larger size
	case p.session.StateLocked() == Draining:
		p.size = float64(p.SizeLocked() + c.Succeeded)
	case c.Took > timeout:
		p.size += float64(c.Succeeded) / 16
	case c.Took > timeout/6:
		p.size += float64(c.Succeeded) / 4
	default:
		p.size += float64(c.Succeeded)
	}
	p.size = min(p.size, float64(p.most))
}
