package failover_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// The other replica has been stopped for long. That says nothing of this one, which may be cut off
// and about to be promoted.
func TestSilentReplicaHasItsTimeBesideAStoppedOne(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newReplicated(t, 2)
		p.servers.Replicas()[1].Kill(t)
		p.Release(p.Take(p.Lock()))
		time.Sleep(time.Minute)
		p.Release(p.Take(p.Lock()))
		time.Sleep(time.Second)
		p.freezeReplicas(1)
		_, err := p.Lock().TryLock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrNotReplicated)
		require.InDelta(t, 8, took(func() { p.Release(p.Take(p.Lock())) }).Seconds(), 3)
	})
}

// One replica was taken out on purpose. Another one that turns out to be a master is a new
// question, however the ids of their data compare.
func TestPromotedReplicaHasItsTimeBesideOneThatWasTakenOut(t *testing.T) {
	t.Parallel()
	for name, hidden := range map[string]int{"LowerID": 0, "HigherID": 1} {
		virtually(t, name, func(t *testing.T) {
			p := newReplicated(t, 3)
			p.Release(p.Take(p.Lock()))
			replicas := p.servers.Replicas()
			for _, replica := range replicas[:2] {
				replica.Do(t, "REPLICAOF", "NO", "ONE")
			}
			replicas[hidden].Freeze(t)
			p.Release(p.Take(p.Lock()))
			replicas[hidden].Thaw(t)
			time.Sleep(5 * time.Second)
			_, err := p.Lock().TryLock(t.Context())
			require.ErrorIs(t, err, redlatch.ErrNotReplicated)
			p.Release(p.Take(p.Lock()))
		})
	}
}
