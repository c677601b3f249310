package failover_test

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// By default messages on a cluster travel as Redisson's do: sharded where the server can
// (wire-protocol.md §2).
func TestMessagesOnAClusterTravelAsRedissons(t *testing.T) {
	t.Parallel()
	mode := func(m config.ShardedSubscriptionMode) func(*config.Config) {
		return func(c *config.Config) { c.ShardedSubscriptionMode = m }
	}
	both := func(c *config.Config) { c.PlainAndSharded = true }
	for _, c := range []struct {
		name           string
		change         func(*config.Config)
		plain, sharded int
	}{
		{"Auto", mode(config.ShardedSubscriptionAuto), 0, 1},
		{"On", mode(config.ShardedSubscriptionOn), 0, 1},
		{"Off", mode(config.ShardedSubscriptionOff), 1, 0},
		{"Both", both, 1, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			d := newCluster(t, c.change, fixture.NoFallbackPoll)
			plain := d.master().Record(t, fixture.LockChannel)
			sharded := d.master().RecordSharded(t, fixture.LockChannel)
			hold := d.Take(d.Lock())
			waiter := d.Start(d.OtherLock())
			// The sharded recorder is one, that of patterns none.
			d.Until(func() bool { return d.master().Listeners(d, fixture.LockChannel) == 1+c.plain+c.sharded }, "the waiter's subscriptions")
			d.Release(hold)
			got := waiter.Succeeds()
			counts := func(m redistest.Message) bool { return m.Payload == "2" } // the line counts listeners by these
			require.Len(t, slices.DeleteFunc(plain.Messages(t), counts), c.plain)
			require.Len(t, slices.DeleteFunc(sharded.Messages(t), counts), c.sharded)
			d.Release(got)
		})
	}
}

// However many locks are waited for, there is one connection for messages to each node, and no
// channel of ours is left in the end. REDLATCH_WAITERS is how many.
func TestManyWaitersOnAClusterShareItsNodesConnections(t *testing.T) {
	t.Parallel()
	locks, err := strconv.Atoi(cmp.Or(os.Getenv("REDLATCH_WAITERS"), "300"))
	require.NoError(t, err)
	d := newCluster(t, fixture.NoFallbackPoll, func(c *config.Config) { c.SubscriptionLinger = config.NoLinger })
	d.Client = d.open(nil, fixture.NoFallbackPoll) // nobody listens to what so many locks have to tell
	subscribers := func() (connections, channels int) {
		for _, n := range d.cluster.Masters(t) {
			connections += len(n.Clients(t, "pubsub"))
			channels += len(n.Do(t, "PUBSUB", "SHARDCHANNELS").List())
		}
		return connections, channels
	}
	var holds []*redlatch.Hold
	var waiters []*fixture.Call
	for i := range locks {
		name := fmt.Sprintf("order:%d", i)
		holds = append(holds, d.Take(rlock.New(d.Client, name)))
		waiters = append(waiters, d.Start(rlock.New(d.Other, name)))
	}
	d.Until(func() bool { _, channels := subscribers(); return channels == 2*locks }, "all subscriptions, also of the lines")
	connections, _ := subscribers()
	require.LessOrEqual(t, connections, len(d.cluster.Masters(t)))
	for _, hold := range holds {
		d.Release(hold)
	}
	for _, waiter := range waiters {
		d.Release(waiter.Succeeds())
	}
	d.Until(func() bool { _, channels := subscribers(); return channels == 0 }, "the end of all subscriptions")
	require.Empty(t, d.leftovers())
}

// Half of the locks would fail: so it is told at once, with what to write instead.
func TestNodeOfAClusterIsNoSingleServer(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, redistest.WithReplicas(0))
	require.ErrorContains(t, fixture.OpenRefused(t, config.Config{Servers: config.Single(cluster.Addresses()[0])}), "config.Cluster")
}

func TestSingleServerIsNoCluster(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	require.ErrorContains(t, fixture.OpenRefused(t, config.Config{Servers: config.Cluster(server.URL())}), "config.Single")
	require.ErrorContains(t, fixture.OpenRefused(t, config.Config{Servers: config.Sentinel("mymaster", server.URL())}), "sentinel")
}

func TestUnknownMasterNameIsReported(t *testing.T) {
	t.Parallel()
	sentinel := redistest.StartSentinel(t, redistest.WithReplicas(1))
	require.ErrorContains(t, fixture.OpenRefused(t, config.Config{Servers: config.Sentinel("nobody", sentinel.Addresses()...)}), `"nobody"`)
}

// A proxy shows a whole cluster as one server, which takes no script over several slots. A cluster
// of one node does the same.
func TestProxyOfAClusterGetsItsRenewalsBySlot(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		cluster := redistest.StartCluster(t, redistest.WithMasters(1), redistest.WithReplicas(0))
		r := &fixture.Fixture{T: t, Server: cluster.Nodes()[0].Server}
		seen := make(fixture.Events, 1000)
		r.Client = fixture.Observed(t, cluster.Addresses()[0], seen, fixture.Watchdog(fixture.ShortWatchdog()))
		var holds []*redlatch.Hold
		for i := range 5 {
			holds = append(holds, r.Take(rlock.New(r.Client, fmt.Sprintf("order:%d", i))))
		}
		renewed := make(map[string]bool)
		for len(renewed) < len(holds) {
			renewed[seen.Await(r, redlatch.EventRenewed).Name] = true
		}
		for _, hold := range holds {
			r.Release(hold)
		}
		_, err := rlock.New(r.Client, "a{b").TryLock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrBadName)
	})
}

// On a single server such a name works; that it will not on a cluster is worth a word, once.
func TestNameThatNoClusterCouldTakeIsLoggedOnce(t *testing.T) {
	t.Parallel()
	server, logs := redistest.Start(t), &fixture.LogBuffer{}
	client, err := redlatch.Open(t.Context(), redistest.Unhurried(config.Config{Servers: config.Single(server.URL())}),
		redlatch.WithLogger(slog.New(slog.NewTextHandler(logs, nil))))
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	for _, name := range []string{"order:1001", "a{b", "a{b", "{}x"} {
		hold, err := rlock.New(client, name).TryLock(t.Context())
		require.NoError(t, err)
		require.NoError(t, hold.Unlock(t.Context()))
	}
	fixture.Until(t, func() bool { return logs.Count("level=WARN") > 0 }, "nothing is logged")
	require.NoError(t, client.Close()) // writes the rest of the log
	require.Equal(t, 1, logs.Count("level=WARN"))
	require.Equal(t, 1, logs.Count("would not work on a cluster"))
}
