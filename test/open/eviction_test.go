package open_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// threeMasters starts a cluster in memory whose masters tell their policy. It returns one hash tag
// for each master.
func threeMasters(t *testing.T) (cluster *redistest.Cluster, tags []string) {
	cluster = redistest.StartCluster(t, redistest.WithMasters(3), redistest.WithReplicas(0), redistest.WithRelays())
	for _, master := range cluster.Masters(t) {
		master.Relay().TellEvictionPolicy("noeviction")
	}
	return cluster, []string{"{a}", "{b}", "{c}"}
}

func TestOpenRefusesAClusterOfWhichAnyMasterEvicts(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		cluster, _ := threeMasters(t)
		for _, master := range cluster.Masters(t) {
			relay := master.Relay()
			relay.TellEvictionPolicy("allkeys-lru")
			relay.RoundTrip(20 * time.Millisecond) // its report comes last
			requireUnsafe(t, fixture.OpenRefused(t, config.Config{Servers: cluster.Servers()}), relay.Addr(), "allkeys-lru")
			relay.TellEvictionPolicy("noeviction")
			relay.Delay(0, 0)
		}
	})
}

func TestEvictionThatBeginsLaterShowsWhileItLasts(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		cluster, tags := threeMasters(t)
		logs := &fixture.LogBuffer{}
		client := fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil, logs.Option())
		lossAt := func(tag string) string {
			hold := fixture.Take(t, rlock.New(client, tag))
			cluster.MasterOf(t, tag).Do(t, "DEL", tag)
			err := hold.Unlock(t.Context())
			require.ErrorIs(t, err, redlatch.ErrLost)
			return err.Error()
		}
		for i, tag := range tags {
			relay := cluster.MasterOf(t, tag).Relay()
			relay.TellEvictionPolicy("volatile-lru")
			time.Sleep(61 * time.Second)
			require.Equal(t, []string{relay.Addr()}, client.Evicting())
			require.Contains(t, lossAt(tag), "may have been evicted: maxmemory-policy is volatile-lru")
			time.Sleep(61 * time.Second)
			require.Equal(t, i+1, logs.Count("deletes held locks"))

			relay.TellEvictionPolicy("noeviction")
			time.Sleep(61 * time.Second)
			require.Empty(t, client.Evicting())
			require.NotContains(t, lossAt(tag), "evicted")
			require.Equal(t, i+1, logs.Count("no longer evicts"))
		}
	})
}

func TestEvictionAtAllMastersIsLoggedOnceAndCountsUnlessAllowed(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		cluster, _ := threeMasters(t)
		logs := &fixture.LogBuffer{}
		client := fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil, logs.Option())
		allows := fixture.Client(t, config.Config{Servers: cluster.Servers(), AllowEviction: true}, nil)
		for _, master := range cluster.Masters(t) {
			master.Relay().TellEvictionPolicy("allkeys-lru")
		}
		time.Sleep(61 * time.Second)
		require.Len(t, client.Evicting(), 3)
		require.Empty(t, allows.Evicting())

		cluster.Masters(t)[1].Relay().Down()
		time.Sleep(61 * time.Second)
		require.Len(t, client.Evicting(), 3, "silence is no news")
		require.Equal(t, 1, logs.Count("deletes held locks"))
		require.NoError(t, client.Close())
		require.Empty(t, client.Evicting())
	})
}

// Each refusal is an entry in ACL LOG, and each closed connection can fail calls.
func TestEvictionPolicyIsReadEachMinuteOnlyWhereItIsTold(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		answer redistest.Action
		later  int32
	}{
		"told":    {redistest.AnswerText("maxmemory_policy:noeviction\r\n"), 3},
		"hidden":  {redistest.AnswerText("# Memory\r\n"), 0},
		"refused": {redistest.AnswerError("NOPERM this user has no permissions to run the 'info' command"), 0},
		"closed":  {redistest.CutRequest(), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				cluster, tags := threeMasters(t)
				var asked atomic.Int32
				cluster.MasterOf(t, tags[0]).Relay().OnRequest(func(cmd []string) redistest.Action {
					if !redistest.Sends("INFO", "memory")(cmd) {
						return redistest.Pass()
					}
					asked.Add(1)
					return c.answer
				})
				fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil)
				time.Sleep(10 * time.Second)
				asked.Store(0)
				time.Sleep(3 * time.Minute)
				require.Equal(t, c.later, asked.Load())
			})
		})
	}
}
