package overload_test

import (
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// The members are wrapped, so each needs its own requests, as in different slots of a cluster.
func TestMultiLocksFinishMostOfWhatAnOverloadedServerCanServe(t *testing.T) {
	t.Parallel()
	const members, scripts = 5, 800
	const capacity = scripts / (2 * members)
	// The virtual clock does not fix the order of goroutines, so even one seed gives shares that vary
	// by about 0.04, and about one round in twenty is below the bound. So the bound is for the median.
	const rounds = 9
	lock := func(c *redlatch.Client, name string) redlatch.Locker {
		all := make([]redlatch.Locker, members)
		for i := range all {
			all[i] = redlatch.With(rlock.New(c, name+":"+strconv.Itoa(i)))
		}
		return multilock.New(all...)
	}
	for _, times := range []float64{2, 5} {
		shares := make([]float64, rounds)
		for round := range uint64(rounds) {
			fixture.Virtual(t, func(t *testing.T) {
				s := single(t).open(3)
				s.relay.LimitScripts(scripts)
				all := s.offer(load{
					phases: []phase{{0.7 * capacity, sec}, {times * capacity, 6 * sec}}, deadline: 500 * ms, work: 10 * ms, seed: 1 + round, lock: lock,
				})
				shares[round] = all.finishedRate(4*sec, 7*sec) / capacity
			})
		}
		slices.Sort(shares)
		median := shares[rounds/2]
		t.Logf("at %v times the capacity, %.2f of it finishes; all rounds: %.2f", times, median, shares)
		require.GreaterOrEqual(t, median, 0.85)
	}
}
