package window

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

// jitterPeriod is long beside the onset of a peak, which must not pass for jitter.
const jitterPeriod = 2 * time.Second

// jitter is the mean time by which round trips exceed the shortest, over about jitterPeriod.
type jitter struct {
	mean   time.Duration
	period time.Duration // that mean covers
	last   clock.Instant // when the last sample was added
}

func (j *jitter) add(now clock.Instant, excess time.Duration) {
	weight := min(max(now.Sub(j.last), time.Microsecond), jitterPeriod/8) // one sample must not decide
	j.last = now
	j.period = min(j.period+weight, jitterPeriod)
	j.mean += time.Duration(float64(excess-j.mean) * float64(weight) / float64(j.period))
}
