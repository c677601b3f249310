package failover_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

func TestPermitCheck_ReadsTheLeaseWhileTheKeysAreOnTwoNodes(t *testing.T) {
	t.Parallel()
	for _, moved := range []string{permitsKey, fixture.LockName} {
		fixture.Virtual(t, func(t *testing.T) {
			d := newCluster(t, fixture.NoFallbackPoll)
			own, other := onePermit(d.Fixture)
			hold := d.Take(own, redlatch.WithLease(time.Hour))
			permits, err := other.Held(t.Context())
			require.NoError(t, err)
			require.NoError(t, other.UpdateLease(t.Context(), permits[0].ID, time.Minute))
			slot, to := d.cluster.Slot(fixture.LockName), d.elsewhere()
			from := d.cluster.MasterOf(t, fixture.LockName)
			d.cluster.BeginMove(t, slot, to)
			d.cluster.MoveKeys(t, slot, to, moved)
			from.KillAllClients(t)
			time.Sleep(time.Second)
			require.NoError(t, hold.Err())
			require.Less(t, time.Until(hold.ValidUntil()), time.Minute)
		})
	}
}
