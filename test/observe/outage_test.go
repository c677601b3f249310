package observe_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

func requireOneAccount(t *testing.T, logs *fixture.LogBuffer) {
	t.Helper()
	for _, line := range []string{"an outage has begun", "an outage goes on", "an outage is over"} {
		require.Equal(t, 1, logs.Count(line), "%q in %s", line, logs)
	}
}

func TestAnOutageIsOneAccountWithItsLengthAndItsLosses(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, logs := redlatchtest.New(t), &fixture.LogBuffer{}
		client := server.Client(logs.Option())
		for i := range 10 {
			fixture.Take(t, rlock.New(client, fmt.Sprint("order:", i)))
			fixture.Take(t, semaphore.NewExpirable(client, "exports", semaphore.Total(10)))
			time.Sleep(time.Second)
		}
		server.Down()
		time.Sleep(45 * time.Second)
		server.Up()
		time.Sleep(time.Minute)
		requireOneAccount(t, logs)
		require.Equal(t, 1, logs.Count("locks could not be renewed;"))
		require.Equal(t, 1, logs.Count("permits could not be renewed;"))
		require.Equal(t, 20+5, logs.Count("\n"))
		require.Regexp(t, `is over" server=\S+ lasted=4[4-6]\S* lost_holds=20 `, logs.String())
	})
}

func TestAnIdleClientNoticesAFrozenServer(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, logs := redlatchtest.New(t), &fixture.LogBuffer{}
		client := server.Client(logs.Option())
		server.Freeze()
		time.Sleep(12 * time.Second)
		require.Equal(t, []string{strings.TrimPrefix(server.URL(), "redis://")}, client.Unreachable())
		time.Sleep(40 * time.Second)
		server.Thaw()
		time.Sleep(6 * time.Second)
		require.Empty(t, client.Unreachable())
		requireOneAccount(t, logs)
	})
}

func TestAFailoverEndsTheOutageOfTheOldMaster(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		servers, logs := redistest.StartReplicated(t, 1), &fixture.LogBuffer{}
		master, replica := servers.Nodes()[0], servers.Nodes()[1]
		client := fixture.Client(t, config.Config{Servers: config.Replicated(master.URL(), replica.URL())}, nil, logs.Option())
		master.Kill(t)
		time.Sleep(10 * time.Second)
		require.Equal(t, []string{master.Addr()}, client.Unreachable())
		replica.Do(t, "REPLICAOF", "NO", "ONE")
		fixture.Until(t, func() bool { return logs.Count("replaced=true") == 1 }, "the end of the outage")
		require.Empty(t, client.Unreachable())
		require.Equal(t, 1, logs.Count("an outage has begun"))
	})
}

func TestAClientThatNeverConnectedSaysSoAgain(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, logs := redlatchtest.New(t), &fixture.LogBuffer{}
		server.Down()
		client := server.Open(config.Config{LazyOpen: true}, logs.Option())
		time.Sleep(70 * time.Second)
		require.Equal(t, 2, logs.Count("an outage goes on"))
		require.Len(t, client.Unreachable(), 1)
		require.NoError(t, client.Close())
		require.Empty(t, client.Unreachable())
	})
}

func TestACandidateThatCannotLeadLogsWhy(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		relay, logs := redistest.NewRelay(t, redistest.Start(t)), &fixture.LogBuffer{}
		client := fixture.Client(t, config.Config{Servers: config.Single(relay.URL())}, nil, logs.Option())
		until := time.Now().Add(45 * time.Second)
		relay.OnRequest(func(cmd []string) redistest.Action {
			if redistest.SendsScript()(cmd) && time.Now().Before(until) {
				return redistest.AnswerError("OOM command not allowed when used memory > 'maxmemory'.")
			}
			return redistest.Pass()
		})
		require.NoError(t, leader.Run(t.Context(), rlock.New(client, "leader"), func(context.Context) error { return nil }))
		time.Sleep(5 * time.Second)
		requireOneAccount(t, logs)
		require.Contains(t, logs.String(), "maxmemory")
	})
}

func TestALossThatUnlockFindsIsLoggedOnce(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, logs := redlatchtest.New(t), &fixture.LogBuffer{}
		client := server.Client(logs.Option())
		for i, lock := range []redlatch.Locker{rlock.New(client, "order:1"), semaphore.NewExpirable(client, "exports", semaphore.Total(1))} {
			hold := fixture.Take(t, lock)
			server.Lose()
			require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost)
			require.Error(t, hold.Unlock(t.Context()))
			time.Sleep(time.Second)
			require.Equal(t, i+1, logs.Count("a lock was lost"))
			require.Equal(t, i+1, logs.Count("lease=30s"))
		}
	})
}

func TestTheLogOffersARestartAsTheReasonForANewServer(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, logs := redistest.Start(t), &fixture.LogBuffer{}
		client := fixture.Client(t, config.Config{Servers: config.Single(server.Addr())}, nil, logs.Option())
		server.RestartAsMaster(t)
		time.Sleep(5 * time.Second)
		fixture.Release(t, fixture.Take(t, rlock.New(client, "order")))
		require.Equal(t, 1, logs.Count("the address now points to a different server, or the server has restarted"), logs)
	})
}
