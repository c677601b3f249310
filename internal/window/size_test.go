package window

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch/internal/clock"
)

func TestOnlySteadyRoundTripsBecomeTheBase(t *testing.T) {
	t.Parallel()
	baseAfter := func(trips ...time.Duration) time.Duration {
		s := New().sizer
		now := clock.Instant(time.Second)
		for _, trip := range trips {
			sent := now
			now = now.Add(trip)
			s.observe(now, sample{sent: sent, trip: trip, timeLeft: 500 * ms, inFlight: 20}, 20, 0)
		}
		return s.base
	}
	assert.Equal(t, ms, baseAfter(ms, 140*ms, 140*ms, 400*ms, 450*ms, 230*ms, 480*ms), "a queue that grows and drains")
	assert.Equal(t, 200*ms, baseAfter(ms, 210*ms, 200*ms, 210*ms, 200*ms, 210*ms, 200*ms, 210*ms), "distance")
	assert.Equal(t, 200*ms, baseAfter(ms, 140*ms, 140*ms, 450*ms, 200*ms, 210*ms, 200*ms, 210*ms, 200*ms, 210*ms), "distance after a stall")
}

func TestWideWindowIsCutOnlyForHarm(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		trip, timeLeft    time.Duration
		inFlight, waiting int
		cut               bool
	}{
		"UsualLoad":    {150 * ms, time.Second, 15, 0, false},
		"LongDelay":    {250 * ms, time.Second, 25, 0, true},
		"TooLate":      {150 * ms, 100 * ms, 15, 0, true},
		"MoreInFlight": {150 * ms, time.Second, 45, 0, true},
		"MoreWaiting":  {150 * ms, time.Second, 15, 30, true},
	} {
		s := New().sizer
		now := clock.Instant(time.Second)
		reply := func(trip time.Duration, inFlight, waiting int) {
			now = now.Add(10 * ms)
			s.observe(now, sample{sent: now.Add(-trip), trip: trip, timeLeft: c.timeLeft, inFlight: inFlight}, inFlight, waiting)
		}
		for range 300 {
			reply(ms, 1, 0)
		}
		for range 10 {
			reply(c.trip, c.inFlight, c.waiting)
		}
		assert.Equal(t, c.cut, s.size < wide, name)
	}
}
