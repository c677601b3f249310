package turns_test

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/semaphore"
)

// background runs callers until the end of a test.
func background(t *testing.T, callers int, call func(ctx context.Context, caller int)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	for i := range callers {
		all.Go(func() { call(ctx, i) })
	}
	return func() { cancel(); all.Wait() }
}

func (n *network) counter(trip time.Duration) *semaphore.Semaphore {
	return semaphore.New(n.open(config.Config{}, trip), name)
}

func (n *network) setFree(permits int) {
	_, err := n.redis.Do("SET", name, strconv.Itoa(permits))
	require.NoError(n.t, err)
}

func TestConsumersShareAStockWhateverTheirDistance(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		var got [2]atomic.Int64
		stocks := []*semaphore.Semaphore{n.counter(ms), n.counter(6 * ms)}
		defer background(t, 4, func(ctx context.Context, i int) {
			for stocks[i%2].Acquire(ctx, 1) == nil {
				got[i%2].Add(1)
			}
		})()
		stock := n.counter(ms)
		for range 40 {
			time.Sleep(20 * ms)
			require.NoError(t, stock.Release(t.Context(), 1))
		}
		require.InDelta(t, got[0].Load(), got[1].Load(), 4)
	})
}

func TestWaiterForMoreThanThereIsFailsNoCallAndDelaysNoneForLong(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		n.setFree(1000)
		greedy, small := n.counter(usual), n.counter(usual)
		defer background(t, 3, func(ctx context.Context, i int) {
			time.Sleep(time.Duration(i) * 1500 * ms)
			_ = greedy.Acquire(ctx, 2000+i) // it ends with the test
		})()
		for i := range 40 {
			time.Sleep(200 * ms)
			ctx, cancel := context.WithTimeout(t.Context(), []time.Duration{50 * ms, time.Second, time.Hour}[i%3])
			began := time.Now()
			require.NoError(t, small.Acquire(ctx, 1))
			require.Less(t, time.Since(began), 2*time.Second+3*usual)
			cancel()
		}
	})
}

func TestWaitersWithALimitStarveNoWaiterForSeveral(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		one := permitsOf(4)(n.open(config.Config{}, usual))
		defer background(t, 8, func(ctx context.Context, i int) {
			for time.Sleep(time.Duration(i) * 70 * ms); ctx.Err() == nil; {
				_ = redlatch.Do(ctx, one, func(context.Context) error { time.Sleep(time.Second); return nil }, redlatch.WithWait(500*ms))
			}
		})()
		time.Sleep(time.Second)
		three := semaphore.NewExpirable(n.open(config.Config{}, usual), name).Permits(3)
		require.Less(t, took(t, func() (*redlatch.Hold, error) { return three.Lock(t.Context()) }), 2*time.Second)
	})
}

func TestExpiringPermitsAreServedInTheOrderOfTheCalls(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		here := semaphore.NewExpirable(n.open(config.Config{}, usual), name, semaphore.Total(3))
		there := semaphore.NewExpirable(n.open(config.Config{}, ms), name)
		all, err := here.Permits(3).Lock(t.Context())
		require.NoError(t, err)
		var served atomic.Int64
		var calls sync.WaitGroup
		for i, permits := range []redlatch.Locker{here.Permits(2), here.Permits(2), there.Permits(3), here.Permits(2), there.Permits(3), there.Permits(1)} {
			calls.Go(func() {
				assert.NoError(t, redlatch.Do(t.Context(), permits, func(context.Context) error {
					assert.EqualValues(t, i+1, served.Add(1))
					time.Sleep(100 * ms)
					return nil
				}))
			})
			time.Sleep(50 * ms)
		}
		require.NoError(t, all.Unlock(t.Context()))
		calls.Wait()
	})
}

// The waiter for all can't be served before the outer hold ends, which waits for the inner one.
func TestPermitInsideOfAPermitDoesNotDeadlock(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		s := semaphore.NewExpirable(n.open(config.Config{}, usual), name, semaphore.Total(3))
		outer, err := s.Lock(t.Context())
		require.NoError(t, err)
		defer background(t, 1, func(ctx context.Context, _ int) { _ = redlatch.Do(ctx, s.Permits(3), nothing) })()
		time.Sleep(100 * ms)
		require.InDelta(t, 2*time.Second, took(t, func() (*redlatch.Hold, error) { return s.Lock(t.Context()) }), float64(100*ms))
		require.NoError(t, outer.Unlock(t.Context()))
	})
}

func TestWaitersOfManySizesCostFewScripts(t *testing.T) {
	t.Parallel()
	const sizes = 40
	virtual(t, func(t *testing.T, n *network) {
		takes, fills := n.counter(usual), n.counter(usual)
		var calls sync.WaitGroup
		for i := range sizes {
			calls.Go(func() { assert.NoError(t, takes.Acquire(t.Context(), sizes-i)) })
			time.Sleep(10 * ms)
		}
		for i := range sizes {
			require.NoError(t, fills.Release(t.Context(), sizes-i))
			time.Sleep(20 * ms)
		}
		calls.Wait()
		t.Log(n.scripts.Load())
		require.Less(t, n.scripts.Load(), int64(8*sizes))
	})
}

func TestSeveralProcessesLeaveNoPermitsIdle(t *testing.T) {
	t.Parallel()
	const total = 20
	busy := service{callers: total, lock: permitsOf(total), work: 100 * ms}
	require.Greater(t, inUse(fleet(t, time.Second, busy, busy), time.Second), 0.9*total)
}

func TestServicesInGoAndJavaShareASemaphore(t *testing.T) {
	t.Parallel()
	for kind, inGo := range map[string]service{"Bare": {callers: 4, bare: true}, "Expiring": {callers: 4, lock: permitsOf(4)}} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			inJava := service{callers: 4, java: &java{permits: true, expiring: !inGo.bare}}
			runs, share := time.Second, 0.45
			if inGo.bare { // the services race for each permit, and chance must not decide
				runs, share = length, 0.7
			}
			var got [2][]result
			for i, first := range []service{inJava, inGo} {
				virtual(t, func(_ *testing.T, n *network) {
					n.setFree(4)
					got[i] = n.run(runs, first, inJava)
				})
			}
			before := float64(got[0][0].sections+got[0][1].sections) / 2
			require.Greater(t, float64(got[1][0].sections), share*before, "in Go")
			require.Greater(t, float64(got[1][1].sections), 0.8*before, "in Java")
		})
	}
}

// After a turn, Go leaves the permits to Java for as long as the turn has lasted, spread over all
// permits. Without that pause Java starves, and with a longer pause the permits stay idle.
func TestNearGoAndDistantJavaTakeTurnsWithPermits(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ total, inGo, inJava int }{{1, 120, 60}, {4, 400, 280}} {
		virtual(t, func(t *testing.T, n *network) {
			n.setFree(c.total)
			got := n.run(2*time.Second,
				service{callers: c.total, lock: permitsOf(c.total), trip: ms},
				service{callers: c.total, java: &java{permits: true, expiring: true}, trip: 5 * ms})
			require.Greater(t, got[0].sections, c.inGo, "in Go, with %d permits", c.total)
			require.Greater(t, got[1].sections, c.inJava, "in Java, with %d permits", c.total)
		})
	}
}
