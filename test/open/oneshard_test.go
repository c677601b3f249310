package open_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// A cluster of one shard can be used as a single server or as a cluster. Other clients use plain
// messages in the first mode and sharded ones in the second.
func TestClusterOfOneShard(t *testing.T) { //nolint:tparallel // the subtests share a server
	t.Parallel()
	node := redistest.StartCluster(t, redistest.WithMasters(1), redistest.WithReplicas(0)).Nodes()[0]
	url := "redis://" + node.Addr()
	modes := map[string]config.Servers{
		"Single": config.Single(url), "MasterSlave": config.MasterSlave(url), "Replicated": config.Replicated(url), "Cluster": config.Cluster(url),
	}
	for mode, servers := range modes {
		cfg := config.Config{Servers: servers}
		t.Run(mode+"/WaitersAreWokenInBothWays", func(t *testing.T) {
			client := fixture.Client(t, cfg, []func(*config.Config){fixture.NoFallbackPoll})
			for _, publish := range []string{"PUBLISH", "SPUBLISH"} {
				name := mode + publish
				channel := config.Prefixed(config.ChannelPrefix, name)
				node.Do(t, "HSET", name, "00000000-0000-4000-8000-000000000001:1", "1")
				waiter := fixture.Start(t, rlock.New(client, name))
				fixture.Until(t, func() bool { return node.Listeners(t, channel) == 2 }, "both subscriptions")
				node.Do(t, "DEL", name)
				require.EqualValues(t, 1, node.Do(t, publish, channel, "0").Int())
				fixture.Release(t, waiter.Succeeds())
			}
		})
		t.Run(mode+"/ReleaseIsOneScriptThatPublishesInBothWays", func(t *testing.T) {
			lock := rlock.New(fixture.Client(t, cfg, nil), fixture.LockName)
			fixture.Release(t, fixture.Take(t, lock)) // the server learns the scripts
			plain, sharded := node.Record(t, fixture.LockChannel), node.RecordSharded(t, fixture.LockChannel)
			monitor := node.Monitor(t)
			fixture.Release(t, fixture.Take(t, lock))
			var sent []string
			for _, c := range monitor.Commands(t) {
				if !c.FromScript() && strings.Contains(c.String(), fixture.LockName) {
					sent = append(sent, strings.ToUpper(c.Name()))
				}
			}
			require.Equal(t, []string{"EVALSHA", "EVALSHA"}, sent)
			require.Len(t, plain.Messages(t), 1)
			require.Len(t, sharded.Messages(t), 1)
		})
	}
	// docs/operations.md lets each mode go without the commands of the other.
	for mode, without := range map[string]string{
		"Single": "-spublish -ssubscribe -sunsubscribe -pubsub -cluster", "Cluster": "-publish -subscribe -unsubscribe",
	} {
		t.Run(mode+"/ACLOfOneWayIsEnough", func(t *testing.T) {
			node.Do(t, strings.Fields("ACL SETUSER "+mode+" on >s3cret ~* &* +@all "+without)...)
			logs := &fixture.LogBuffer{}
			cfg := config.Config{Servers: modes[mode], Username: mode, Password: "s3cret"}
			open := func() *rlock.Lock {
				return rlock.New(fixture.Client(t, cfg, []func(*config.Config){fixture.NoFallbackPoll}, logs.Option()), mode)
			}
			hold := fixture.Take(t, open())
			waiter := fixture.Start(t, open())
			fixture.AwaitWaiter(t, node.Server, mode)
			fixture.Release(t, hold)
			fixture.Release(t, waiter.Succeeds())
			require.Zero(t, logs.Count("level=WARN"), "%s", logs.String())
		})
	}
}

func TestReplicatedOnAClusterIsRefused(t *testing.T) {
	t.Parallel()
	addresses := redistest.StartCluster(t, redistest.WithReplicas(0)).Addresses()
	for _, some := range [][]string{addresses[:1], addresses} {
		err := fixture.OpenRefused(t, config.Config{Servers: config.Replicated(some...)})
		require.ErrorContains(t, err, "is a cluster node and serves only some of the slots; use config.Cluster")
	}
}
