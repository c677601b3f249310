package failover_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// longHoldsOfEachKind takes two locks of each kind, and a permit, in the hash slot of "shop".
func longHoldsOfEachKind(t *testing.T, c *redlatch.Client) []*redlatch.Hold {
	t.Helper()
	holds := longHolds(t, c, "shop")
	for kind, newLock := range fixture.EveryKind() {
		for i := range 2 {
			holds = append(holds, fixture.Take(t, newLock(c, fmt.Sprint("{shop}:", kind, i)), redlatch.WithLease(time.Hour)))
		}
	}
	return holds
}

// requireConfirmedAt requires that the holds are live, and that they end soon after their keys are
// deleted at master.
func requireConfirmedAt(t *testing.T, master *redistest.Node, holds []*redlatch.Hold) {
	t.Helper()
	requireEach(t, holds, nil)
	for _, key := range master.Snapshot(t).Keys() {
		master.Do(t, "DEL", key)
	}
	time.Sleep(11 * time.Second)
	requireEach(t, holds, redlatch.ErrLost)
}

func TestConfirmation_EndsNoHoldInAFailover(t *testing.T) {
	t.Parallel()
	for _, untilKill := range []time.Duration{5 * time.Second, 9900 * time.Millisecond} {
		virtually(t, untilKill.String(), func(t *testing.T) {
			servers := redistest.StartReplicated(t, 2)
			holds := longHoldsOfEachKind(t, fixture.Client(t, config.Config{Servers: config.Replicated(servers.Addresses()...)}, nil))
			next := servers.Replicas()[0]
			time.Sleep(untilKill)
			servers.Master().Kill(t)
			time.Sleep(15 * time.Second)
			servers.Promote(t, next)
			time.Sleep(time.Minute)
			requireConfirmedAt(t, next, holds)
		})
	}
}

func TestConfirmation_EndsNoHoldInASlotMove(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		cluster := redistest.StartCluster(t, redistest.WithReplicas(0))
		holds := longHoldsOfEachKind(t, fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil))
		from, to, slot := cluster.MasterOf(t, "shop"), cluster.Masters(t)[0], cluster.Slot("shop")
		if to == from {
			to = cluster.Masters(t)[1]
		}
		cluster.BeginMove(t, slot, to)
		moved := 0
		for _, key := range from.Snapshot(t).Keys() {
			if cluster.Slot(key) == slot {
				cluster.MoveKeys(t, slot, to, key)
				moved++
				time.Sleep(4 * time.Second)
			}
		}
		require.GreaterOrEqual(t, moved, len(holds))
		cluster.EndMove(t, slot, to)
		time.Sleep(25 * time.Second)
		requireConfirmedAt(t, to, holds)
	})
}
