package overload_test

import (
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
	lock := func(c *redlatch.Client, name string) redlatch.Locker {
		all := make([]redlatch.Locker, members)
		for i := range all {
			all[i] = redlatch.With(rlock.New(c, name+":"+strconv.Itoa(i)))
		}
		return multilock.New(all...)
	}
	for _, times := range []float64{2, 5} {
		fixture.Virtual(t, func(t *testing.T) {
			s := single(t).open(3)
			s.relay.LimitScripts(scripts)
			all := s.offer(load{
				phases: []phase{{0.7 * capacity, sec}, {times * capacity, 6 * sec}}, deadline: 500 * ms, work: 10 * ms, seed: 1, lock: lock,
			})
			share := all.finishedRate(4*sec, 7*sec) / capacity
			t.Logf("at %v times the capacity, %.2f of it finishes", times, share)
			require.GreaterOrEqual(t, share, 0.85)
		})
	}
}
