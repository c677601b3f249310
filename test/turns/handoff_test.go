package turns_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/rlock"
)

// The work takes 1 ms and a round trip 2 ms. With a script for each hand-off, every rate would be
// about 320. With a local hand-off to the last waiter, two callers would reach only 250.
func TestBusyLockKeepsItsRateWhileRedisVerifiesHandOffs(t *testing.T) {
	t.Parallel()
	const span = time.Second / 2
	for callers, rate := range map[int]int{2: 300, 3: 430, 4: 580, 8: 850} {
		got := fleet(t, span, service{callers: callers, work: ms, trip: 2 * ms})[0]
		require.Greater(t, 2*got.sections, rate, "%d callers", callers)
	}
	writers := fleet(t, span, service{callers: 8, lock: writes, work: ms, trip: 2 * ms})[0]
	require.Greater(t, 2*writers.sections, 500)
}

func TestLockServesOneArrivalInEachRoundTripWithAboutOneScript(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		const arrivals = 300
		lock, random := rlock.New(n.open(config.Config{}, 2*ms), name), rand.New(rand.NewPCG(1, 1))
		var calls sync.WaitGroup
		for range arrivals {
			time.Sleep(time.Duration(random.ExpFloat64() * float64(2*ms)))
			calls.Go(func() {
				began := time.Now()
				err := redlatch.Do(t.Context(), lock, func(context.Context) error { time.Sleep(ms); return nil })
				assert.Less(t, time.Since(began), 40*ms)
				assert.NoError(t, err)
			})
		}
		calls.Wait()
		require.Less(t, float64(n.scripts.Load())/arrivals, 1.5)
	})
}
