package failover_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// Nobody replaces a master that never had replicas, also when others have some. So there is nothing
// to wait for when it dies after a release.
func TestReleaseOnMasterWithoutReplicasIsOverWhenItDies(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		d := newCluster(t)
		replicated := d.elsewhere()
		host, port, err := net.SplitHostPort(replicated.Addr())
		require.NoError(t, err)
		redistest.Start(t).Do(t, "REPLICAOF", host, port)
		d.Until(func() bool { return strings.Contains(replicated.Do(t, "INFO", "replication").Text(), "state=online") }, "the replica")
		d.Release(d.Take(rlock.New(d.Client, d.nameOn(replicated)))) // it counts the replicas
		d.Release(d.Take(d.Lock()))
		d.master().Kill(t)
		time.Sleep(2 * time.Second) // a tracked release would be in doubt by now
		ctx, cancel := context.WithTimeout(t.Context(), fixture.Patience)
		defer cancel()
		require.NoError(t, d.Client.Shutdown(ctx))
	})
}
