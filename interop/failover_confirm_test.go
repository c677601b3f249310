//go:build interop

package interop

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/semaphore"
)

// Go's fixed leases outlast the death of their master, and keep Java out. Their confirmations at
// the new master change no lease, and show Go that Java has released the locks by force.
func TestFixedLeasesAreConfirmedThroughAFailover(t *testing.T) {
	t.Parallel()
	for topology, start := range map[string]func(t *testing.T) failover{
		"cluster": failoverCluster, "sentinel": failoverSentinel,
	} {
		t.Run(topology, func(t *testing.T) {
			t.Parallel()
			confirmThroughFailover(t, start(t))
		})
	}
}

func confirmThroughFailover(t *testing.T, f failover) {
	const lease, round, tag = 10 * time.Minute, 10 * time.Second, "{" + lockName + "}:"
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	c := f.clients(t)
	rivals := make(map[*goOwner]*javaOwner)
	for _, k := range []kind{plain, fair, fenced, write} {
		holder := c.goOwner(k, tag+k.name)
		require.NoError(t, holder.lock(ctx, lease))
		rivals[holder] = c.javaOwner(t, k, tag+k.name)
	}
	permit, err := semaphore.NewExpirable(c.inGo, tag+"permit", semaphore.Total(1)).Lock(ctx, redlatch.WithLease(lease))
	require.NoError(t, err)
	leaseEnd := time.Now().Add(lease)

	time.Sleep(round - 2*time.Second) // the first round then meets the failover
	dead := f.MasterOf(t, lockName)
	dead.Kill(t)
	master := f.AwaitNewMaster(t, dead)
	time.Sleep(2*round + time.Second) // the checks after the failover are over by then

	require.NoError(t, permit.Err())
	for holder, rival := range rivals {
		require.NoError(t, holder.holds[0].Err())
		require.InDelta(t, time.Until(leaseEnd), master.TTL(t, holder.of.Name()), float64(round/2))
		require.NoError(t, insist(ctx, func() error {
			acquired, err := rival.tryLock(ctx, 0, 0)
			require.False(t, acquired, "two owners")
			return err
		}))
	}
	for _, rival := range rivals {
		require.NoError(t, insist(ctx, func() error { _, err := rival.forceUnlock(ctx); return err }))
	}
	master.Do(t, "DEL", tag+"permit")
	freed := time.Now()
	for holder := range rivals {
		holder.requireLost(t)
	}
	(&goOwner{holds: []*redlatch.Hold{permit}}).requireLost(t)
	t.Logf("all holders noticed within %v", time.Since(freed))
}
