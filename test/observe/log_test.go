package observe_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

func TestAServiceThatRunsWellLogsNothing(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T) config.Servers{
		"Single":   func(t *testing.T) config.Servers { return config.Single(redistest.Start(t).URL()) },
		"Cluster":  func(t *testing.T) config.Servers { return redistest.StartCluster(t, redistest.Steady()).Servers() },
		"Sentinel": func(t *testing.T) config.Servers { return redistest.StartSentinel(t, redistest.Steady()).Servers() },
		"MasterSlave": func(t *testing.T) config.Servers {
			return config.MasterSlave(redistest.StartReplicated(t, 1, redistest.Steady()).Master().URL())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			logs, seen := &fixture.LogBuffer{}, make(fixture.Events, 1000)
			client := fixture.Client(t, config.Config{Servers: start(t), LockWatchdogTimeout: fixture.PatientWatchdog},
				[]func(*config.Config){fixture.Patient}, logs.Option(), redlatch.WithObserver(seen))
			l := rlock.New(client, fixture.LockName)
			hold := fixture.Take(t, l)
			next := fixture.Start(t, l)
			seen.Await(t, redlatch.EventRenewed)
			fixture.Release(t, hold)
			fixture.Release(t, next.Succeeds())
			require.NoError(t, client.Shutdown(t.Context()))
			require.Empty(t, logs.String())
		})
	}
}

func TestALostLockIsOneLineWithItsOwnerLeaseRenewalAndCause(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, logs := redistest.Start(t), &fixture.LogBuffer{}
		client := fixture.Client(t, config.Config{Servers: config.Single(server.URL()), LockWatchdogTimeout: fixture.ShortWatchdog()}, nil, logs.Option())
		hold := fixture.Take(t, rlock.New(client, fixture.LockName))
		server.FlushAll(t)
		fixture.RequireLost(t, hold, redlatch.ErrLost)
		fixture.Until(t, func() bool { return logs.Count("a lock was lost") == 1 }, "the line about the loss")
		require.NoError(t, client.Close())
		lines := strings.Split(strings.TrimSpace(logs.String()), "\n")
		require.Len(t, lines, 1)
		for _, part := range []string{
			"level=WARN", "lock=" + fixture.LockName, "kind=plain", "owner=" + hold.Owner().String(),
			"lease=" + fixture.ShortWatchdog().String(), "last_renewal=", "held=", "error=",
		} {
			require.Contains(t, lines[0], part)
		}
	})
}

func TestHoldsThatCloseEndsAreNoLossInTheLog(t *testing.T) {
	t.Parallel()
	server, logs := redistest.Start(t), &fixture.LogBuffer{}
	client := fixture.Client(t, config.Config{Servers: config.Single(server.URL())}, nil, logs.Option())
	hold := fixture.Take(t, rlock.New(client, fixture.LockName))
	require.NoError(t, client.Close())
	require.ErrorIs(t, hold.Err(), redlatch.ErrClosed)
	require.Empty(t, logs.String())
}

// Such a line can say that a release was given up, and that its permits never come back.
func TestWhatAGoroutineLogsWhileCloseStopsItIsWritten(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		logs := &fixture.LogBuffer{}
		client := fixture.Client(t, config.Config{Servers: config.Single(redistest.Start(t).URL())}, nil, logs.Option())
		s := ref.SessionOf(client)
		s.Go(func() {
			<-s.LifetimeCtx.Done()
			time.Sleep(time.Millisecond) // the goroutine of the log gets to run first
			s.Log.Warn("the last line")
		})
		require.NoError(t, client.Close())
		require.Equal(t, 1, logs.Count("the last line"))
	})
}
