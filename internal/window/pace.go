package window

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

// pacePeriod is long enough that the start of a peak hardly raises the measured rate.
const pacePeriod = 2 * time.Second

// pace is the rate at which the client has got replies, over about pacePeriod.
type pace struct {
	replies float64
	period  time.Duration // the time over which replies were counted
	last    clock.Instant // when the last reply arrived
}

// add counts the reply to a request that was sent at the given time.
func (p *pace) add(now, sent clock.Instant) {
	if p.replies == 0 {
		p.last = sent
	}
	p.period += now.Sub(p.last)
	p.last = now
	p.replies++
	if p.period > pacePeriod {
		p.replies *= float64(pacePeriod) / float64(p.period)
		p.period = pacePeriod
	}
}

// usualInFlight returns how many requests can be in flight at this pace, if each lasts for length.
// The result is twice the mean and a few more, because calls arrive at random times.
func (p *pace) usualInFlight(length time.Duration) int {
	mean := p.replies * float64(length) / float64(max(p.period, minTolerance))
	return int(2*mean) + fewInFlight
}
