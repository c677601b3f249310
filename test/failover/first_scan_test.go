package failover_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// openAtService opens a client whose only seed is a Service that leads to node. Each connection
// takes delay, and those to the silent addresses hang.
func openAtService(t *testing.T, node *redistest.Node, delay time.Duration, silent ...string) *redlatch.Client {
	t.Helper()
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		time.Sleep(delay)
		if slices.Contains(silent, address) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return conn.DialNet(ctx, new(net.Dialer), network, address)
	}
	seed := redistest.NewRelay(t, node.Relay()).Addr()
	client, err := redlatch.Open(t.Context(), config.Config{Servers: config.Cluster(seed), Dialer: dial})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// A node that restarts at a new address can go on naming its former one.
func TestNewClientWithSlowConnectionsDoesNotTrustAFormerAddress(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const former = "127.113.0.9:1"
		moved := redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithRelays()).MasterOf(t, "{b}")
		stale := strings.Replace(moved.Do(t, "CLUSTER", "NODES").Text(), moved.Announced()+"@", former+"@", 1)
		moved.Relay().OnRequest(func(cmd []string) redistest.Action {
			if redistest.Sends("CLUSTER", "NODES")(cmd) {
				return redistest.AnswerText(stale)
			}
			return redistest.Pass()
		})
		require.Less(t, took(func() {
			fixture.IsFree(t, rlock.New(openAtService(t, moved, 300*time.Millisecond, former), "{b}"))
		}), 2*time.Second)
	})
}

func TestOpenAtAServiceIsQuickBesideDeadNodes(t *testing.T) {
	t.Parallel()
	for _, dead := range [][]string{nil, {"{a}"}, {"{a}", "{c}"}} {
		for delay, limit := range map[time.Duration]time.Duration{0: 800 * time.Millisecond, 300 * time.Millisecond: 1500 * time.Millisecond} {
			virtually(t, fmt.Sprint(len(dead), " dead, ", delay), func(t *testing.T) {
				cluster := redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithRelays())
				var silent []string
				for _, key := range dead {
					silent = append(silent, cluster.MasterOf(t, key).Announced())
				}
				require.Less(t, took(func() { openAtService(t, cluster.MasterOf(t, "{b}"), delay, silent...) }), limit)
			})
		}
	}
}
