package overload_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

func TestSlowRouteKeepsItsConnections(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ timeout, roundTrip time.Duration }{
		"DefaultTimeout": {0, 1400 * ms},
		"ShortTimeout":   {sec, 450 * ms},
	} {
		virtual(t, name, func(t *testing.T) {
			s := single(t)
			s.openWith(config.Config{Timeout: c.timeout})
			s.connections.Store(0)
			s.relay.RoundTrip(c.roundTrip)
			all := s.offer(load{phases: []phase{{2, 60 * sec}}, deadline: 5 * sec})
			assert.Zero(t, all.failed())
			assert.LessOrEqual(t, s.connections.Load(), int64(3))
		})
	}
}

// The slow replies answer pings. The lock is taken on the synchronous connection, which is quick.
func TestHoldSurvivesAFlowThatDiesAfterTwoSlowReplies(t *testing.T) {
	t.Parallel()
	for slow := 600 * ms; slow <= 2400*ms; slow += 300 * ms {
		for _, heldFor := range []time.Duration{0, 300 * ms, 600 * ms, 900 * ms} {
			virtual(t, slow.String()+"/"+heldFor.String(), func(t *testing.T) {
				s := single(t)
				lock := rlock.New(s.openWith(shortLease), "long")
				first := fixture.Take(t, lock)
				shared := s.relay.Next(fixture.RunsScript("renew"), redistest.Pass()).Connection(t)
				fixture.Release(t, first)
				shared.Delay(0, slow)
				for range 3 {
					s.awaitPing(shared)
				}
				time.Sleep(slow + ms - heldFor)
				hold := fixture.Take(t, lock)
				time.Sleep(heldFor)
				shared.Silence()
				time.Sleep(10 * sec)
				assert.NoError(t, hold.Err())
			})
		}
	}
}

// The flow's pace counts as usual, but a renewal times out after 500 ms. New connections are quick.
func TestRenewalLeavesAFlowThatIsTooSlowForIt(t *testing.T) {
	t.Parallel()
	for slow := 700 * ms; slow < sec; slow += 50 * ms {
		virtual(t, slow.String(), func(t *testing.T) {
			s := single(t)
			lock := rlock.New(s.openWith(shortLease), "long")
			first := fixture.Take(t, lock)
			shared := s.relay.Next(fixture.RunsScript("renew"), redistest.Pass()).Connection(t)
			fixture.Release(t, first)
			shared.Delay(0, slow)
			time.Sleep(20 * sec)
			hold := fixture.Take(t, lock)
			time.Sleep(6 * sec)
			assert.NoError(t, hold.Err())
		})
	}
}
