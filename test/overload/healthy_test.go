package overload_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/rlock"
)

// burst makes so many calls at once, and returns how long the slowest grant took.
func (s *site) burst(calls int) (longest time.Duration) {
	var all sync.WaitGroup
	var mu sync.Mutex
	began := time.Now()
	for i := range calls {
		all.Go(func() {
			assert.NoError(s.t, redlatch.Run(s.t.Context(), rlock.New(s.clients[0], "item:"+strconv.Itoa(i)), func(context.Context) error {
				mu.Lock()
				longest = max(longest, time.Since(began))
				mu.Unlock()
				time.Sleep(sec)
				return nil
			}, redlatch.WithWait(0)))
		})
	}
	all.Wait()
	return longest
}

// A connection takes 900 requests, and a batch for the replicas takes all.
func TestBurstAtAHealthyServerWaitsForNoCredit(t *testing.T) {
	t.Parallel()
	const trip = 150 * ms
	virtual(t, "Single", func(t *testing.T) {
		s := single(t)
		s.relay.RoundTrip(trip)
		s.open(1)
		for range 3 {
			assert.LessOrEqual(t, s.burst(900), trip+ms)
			assert.LessOrEqual(t, s.burst(1000), 2*trip+ms)
		}
		assert.Empty(t, s.log.String())
	})
	virtual(t, "WithReplica", func(t *testing.T) {
		s, _ := withReplica(t)
		s.relay.RoundTrip(trip)
		s.open(1).burst(1)
		for range 3 {
			assert.Less(t, s.burst(1000), 3*trip)
		}
	})
	virtual(t, "AfterEachPeak", func(t *testing.T) {
		s := single(t).open(1)
		for range size.Of(2, 3) {
			newPeak(2).judge(s)
			s.relay.LimitScripts(0)
			assert.LessOrEqual(t, s.burst(900), 2*ms)
		}
	})
}

func TestDistantServerDelaysNoCall(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t)
		s.relay.RoundTrip(150 * ms)
		for _, r := range s.open(1).offer(load{phases: []phase{{50, sec}, {1500, 2 * sec}}, deadline: sec, work: 10 * ms}) {
			require.NoError(t, r.err)
			require.LessOrEqual(t, r.granted-r.arrived, 151*ms)
		}
	})
}

func TestSlowReplicaIsNoOverload(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s, servers := withReplica(t)
		s.open(1)
		fixture.After(t, sec, func() { servers.Replicas()[0].DelayAcks(200 * ms) })
		for _, r := range s.offer(load{phases: []phase{{1000, 4 * sec}}, deadline: 500 * ms, work: 10 * ms}) {
			require.NoError(t, r.err)
		}
	})
}

// Newest first would starve some of these workers, although each can be served in time.
func TestWorkersThatSaturateTheServerAllFinish(t *testing.T) {
	t.Parallel()
	virtual(t, "WithWait", func(t *testing.T) {
		s := single(t).open(1)
		s.relay.LimitScripts(1000)
		assert.Zero(t, s.pool(400, 8*sec, load{options: []redlatch.AcquireOption{redlatch.WithWait(5 * sec)}}).failed())
	})
	virtual(t, "Deadline", func(t *testing.T) {
		s := single(t).open(1)
		s.relay.LimitScripts(1000)
		assert.Zero(t, s.pool(200, 5*sec, load{deadline: sec}).failed())
	})
}

func TestCallWithALongDeadlineDoesNotStarveBesideAPool(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).open(1)
		s.relay.LimitScripts(500)
		pool := fixture.Go(t, func() error { s.pool(50, 6*sec, load{deadline: 2 * sec}); return nil })
		time.Sleep(2 * sec)
		for _, r := range s.offer(load{phases: []phase{{5, 2 * sec}}, deadline: time.Minute}) {
			assert.Less(t, r.ended-r.arrived, sec)
		}
		require.NoError(t, pool.Ends())
	})
}

// offerWithJitter runs a load while the round trip changes every 20 ms, from 20 to 120 ms.
func (s *site) offerWithJitter(rate float64, deadline time.Duration) requests {
	random := rand.New(rand.NewPCG(1, 2))
	jitter := fixture.Go(s.t, func() error {
		for range 300 {
			s.relay.RoundTrip(20*ms + time.Duration(random.Int64N(int64(100*ms))))
			time.Sleep(20 * ms)
		}
		return nil
	})
	all := s.offer(load{phases: []phase{{rate, 6 * sec}}, deadline: deadline, work: 10 * ms})
	require.NoError(s.t, jitter.Ends())
	return all
}

func TestJitterIsNoOverload(t *testing.T) {
	t.Parallel()
	virtual(t, "Single", func(t *testing.T) {
		assert.Zero(t, single(t).open(1).offerWithJitter(300, sec).failed())
	})
	virtual(t, "WithReplica", func(t *testing.T) {
		s, _ := withReplica(t)
		assert.Zero(t, s.open(1).offerWithJitter(300, 500*ms).failed())
	})
}

func TestLongerRouteIsNoOverload(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) *site{
		"Single":      single,
		"WithReplica": func(t *testing.T) *site { s, _ := withReplica(t); return s },
	} {
		offer := func(t *testing.T, phases ...phase) requests {
			s := start(t).open(1)
			fixture.After(t, 2*sec, func() { s.relay.RoundTrip(150 * ms) })
			return s.offer(load{phases: phases, deadline: 500 * ms, work: 10 * ms})
		}
		virtual(t, name+"/UsualLoad", func(t *testing.T) {
			assert.Zero(t, offer(t, phase{300, 6 * sec}).failed())
		})
		virtual(t, name+"/RisingLoad", func(t *testing.T) {
			assert.Zero(t, offer(t, phase{20, 3 * sec}, phase{100, 8 * sec}).failed())
		})
	}
}

func TestOneSlowReplyDoesNotDelayTheNextBurst(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).open(1)
		for _, trip := range []time.Duration{150 * ms, 150 * ms, 260 * ms} {
			s.relay.RoundTrip(trip)
			fixture.Release(t, fixture.Take(t, rlock.New(s.clients[0], "one")))
		}
		s.relay.RoundTrip(150 * ms)
		assert.LessOrEqual(t, s.burst(800), 301*ms)
	})
}

// The route is too slow for the hurried calls, whether or not the client holds calls back.
func TestHurriedCallsOnASlowRouteFailNoOtherCalls(t *testing.T) {
	t.Parallel()
	for _, roundTrip := range []time.Duration{150 * ms, 300 * ms} {
		virtual(t, roundTrip.String(), func(t *testing.T) {
			s := single(t).open(1)
			fixture.After(t, sec, func() { s.relay.RoundTrip(roundTrip) })
			hurried := fixture.Go(t, func() error {
				s.offer(load{phases: []phase{{100, 8 * sec}}, deadline: 100 * ms, name: func(i int) string { return fmt.Sprint("hurried:", i) }})
				return nil
			})
			assert.Zero(t, s.offer(load{phases: []phase{{50, 8 * sec}}, deadline: 3 * sec}).failed())
			require.NoError(t, hurried.Ends())
		})
	}
}

// The route is slower than the calls' mean time too, so the client throttles at first. It must stop
// when a request is late although it was alone in flight.
func TestThrottlingEndsOnARouteThatIsTooSlowForMostCalls(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).open(1)
		fixture.After(t, sec, func() { s.relay.RoundTrip(600 * ms) })
		hurried := fixture.Go(t, func() error {
			s.offer(load{phases: []phase{{100, 20 * sec}}, deadline: 100 * ms, name: func(i int) string { return fmt.Sprint("hurried:", i) }})
			return nil
		})
		others := s.offer(load{phases: []phase{{25, 20 * sec}}, deadline: 3 * sec, seed: 2})
		assert.Less(t, others.failedShare(), 0.4)
		require.NoError(t, hurried.Ends())
	})
}
