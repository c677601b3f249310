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
			s.observe(now, sample{sent: sent, trip: trip, timeLeft: 500 * ms, inFlight: 20}, 20)
		}
		return s.base
	}
	assert.Equal(t, ms, baseAfter(ms, 140*ms, 140*ms, 400*ms, 450*ms, 230*ms, 480*ms), "a queue that grows and drains")
	assert.Equal(t, 200*ms, baseAfter(ms, 210*ms, 200*ms, 210*ms, 200*ms, 210*ms, 200*ms, 210*ms), "distance")
	assert.Equal(t, 200*ms, baseAfter(ms, 140*ms, 140*ms, 450*ms, 200*ms, 210*ms, 200*ms, 210*ms, 200*ms, 210*ms), "distance after a stall")
}
