package turns_test

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// arrivals lets requests arrive at random services, without waiting for each other. Together they
// ask for that share of the lock's time. It returns the p99 of their waits.
func arrivals(t *testing.T, pods int, load float64, s service) (p99 time.Duration) {
	t.Helper()
	const work = 5 * ms
	s.trip = usual
	virtual(t, func(_ *testing.T, n *network) {
		locks := make([]acquire, pods)
		for i := range locks {
			locks[i] = n.start(s)
		}
		waits, random := make([]time.Duration, 400), rand.New(rand.NewPCG(1, 2))
		var all sync.WaitGroup
		for i := range waits {
			time.Sleep(time.Duration(random.ExpFloat64() * float64(work) / load))
			lock := locks[random.IntN(pods)]
			all.Go(func() {
				asked := time.Now()
				defer lock()()
				waits[i] = time.Since(asked)
				time.Sleep(work)
			})
		}
		all.Wait()
		slices.Sort(waits)
		p99 = waits[len(waits)*99/100]
	})
	t.Logf("p99 %v", p99)
	return p99
}

func TestLightlyUsedLockIsNoSlowerThanInJava(t *testing.T) {
	t.Parallel()
	for _, load := range []float64{0.2, 0.35} {
		require.Less(t, arrivals(t, 10, load, service{}), arrivals(t, 10, load, service{java: &java{}}))
	}
}

func TestManyServicesInALoopAreServedInOrderForFewScripts(t *testing.T) {
	t.Parallel()
	const pods, section = 30, 5*ms + 2*usual
	virtual(t, func(t *testing.T, n *network) {
		sections := 0
		for _, r := range n.run(2*time.Second, slices.Repeat([]service{{callers: 1}}, pods)...) {
			sections += r.sections
			require.Less(t, r.longest, (pods+3)*section)
		}
		t.Log(n.scripts.Load(), sections)
		require.Less(t, n.scripts.Load(), int64(4*(sections+pods)))
	})
}
