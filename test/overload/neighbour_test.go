package overload_test

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// runOtherScripts keeps the server full with another program's scripts, as the workers of a job
// queue do. Each request waits about delay behind them, however few requests the clients send.
func (s *site) runOtherScripts(delay, length time.Duration) {
	const workers = 20
	end := time.Now().Add(length)
	var running sync.WaitGroup
	for range workers {
		running.Go(func() {
			for time.Now().Before(end) {
				s.relay.OccupyWithScript(delay / workers)
			}
		})
	}
	running.Wait()
}

// offerBesideScripts runs a load that needs under 1 % of the server's time.
func (s *site) offerBesideScripts(delay, deadline time.Duration) requests {
	s.open(1).relay.LimitScripts(50_000)
	fixture.After(s.t, sec, func() { s.runOtherScripts(delay, 4*sec) })
	all := s.offer(load{phases: []phase{{200, 6 * sec}}, deadline: deadline})
	assert.Positive(s.t, s.questions.Load(), "the client has read the server's report")
	return all
}

func TestAnotherProgramsScriptsOnlySlowCallsDown(t *testing.T) {
	t.Parallel()
	for deadline, delay := range map[time.Duration]time.Duration{250 * ms: 50 * ms, 500 * ms: 100 * ms, sec: 400 * ms} {
		virtual(t, deadline.String(), func(t *testing.T) {
			assert.Zero(t, single(t).offerBesideScripts(delay, deadline).failed())
		})
	}
}

// The calls that the stall has made late must not wait for a prompt reply, which never comes here.
func TestLateCallsFinishBesideAnotherProgramsScripts(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t)
		fixture.After(t, 3*sec, func() { s.relay.Occupy(600 * ms) })
		assert.Zero(t, s.offerBesideScripts(40*ms, sec).failed())
	})
}
