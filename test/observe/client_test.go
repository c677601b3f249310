package observe_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

func TestPingSaysWhetherEachMasterAnswers(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoRetry)
		require.NoError(t, r.Client.Ping(t.Context()))
		r.Relay.Silence()
		began := time.Now()
		err := r.Client.Ping(t.Context())
		require.ErrorIs(t, err, redlatch.ErrUnavailable)
		require.Less(t, time.Since(began), fixture.CommandTimeout()+fixture.Span(500*time.Millisecond))
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(fixture.ErrCallerLeft)
		require.ErrorIs(t, r.Client.Ping(ctx), fixture.ErrCallerLeft)
		require.NoError(t, r.Client.Close())
		require.ErrorIs(t, r.Client.Ping(t.Context()), redlatch.ErrClosed)
	})
}

func TestPingNamesTheMasterOfAClusterThatIsDown(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, redistest.WithReplicas(0))
	client := fixture.Client(t, config.Config{Servers: cluster.Servers(), Timeout: fixture.Patience}, nil)
	require.NoError(t, client.Ping(t.Context()))
	down := cluster.Masters(t)[1]
	down.Kill(t)
	require.ErrorContains(t, client.Ping(t.Context()), down.Addr())
}

func TestHoldsAndStatsSayWhatAClientHas(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		require.Zero(t, r.Client.Stats())
		require.Empty(t, r.Client.Holds())
		theirs := r.Take(r.OtherLock())
		began := time.Now()
		fenced := r.Take(fencedlock.New(r.Client, "fenced"))
		plain := r.Take(rlock.New(r.Client, "plain"))
		waiter := r.Queue(r.Lock())
		r.AwaitListener()
		require.Equal(t, redlatch.Stats{Holds: 2, Waiters: 1, Channels: 2}, r.Client.Stats())

		holds := r.Client.Holds()
		require.Len(t, holds, 2)
		for i, hold := range []*redlatch.Hold{fenced, plain} {
			info := holds[i]
			require.Equal(t, []string{"fenced", "plain"}[i], info.Name)
			require.Equal(t, info.Name, info.LockKind)
			require.Equal(t, hold.Owner(), info.Owner)
			require.Equal(t, hold.Token(), info.Token)
			require.WithinRange(t, info.Since, began, time.Now())
			require.WithinDuration(t, hold.ValidUntil(), info.ValidUntil, time.Millisecond)
		}
		r.Release(theirs, fenced, plain)
		r.Release(waiter.Succeeds())
		require.Zero(t, r.Client.Stats().Holds)
	})
}

func TestAClosedClientHasNothing(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t, fixture.Hasty, fixture.NoRetry)
		hold := fixture.Take(t, rlock.New(client, "a"))
		fixture.Take(t, rlock.New(client, "b"))
		server.Stop(t)
		require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrUnavailable)
		require.Equal(t, redlatch.Stats{Holds: 1, InDoubt: 1}, client.Stats())
		require.NoError(t, client.Close())
		require.Zero(t, client.Stats(), "nobody works on what was in doubt")
	})
}

func TestDefaultsOfTheClientAndOfALockGiveWayToTheCall(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		wait := fixture.Brief()
		client := fixture.Open(t, r.Server.URL(), fixture.Watchdog(fixture.ShortWatchdog()), func(c *config.Config) {
			c.MaxWait, c.MaxHold = wait, wait
		})
		l := rlock.New(client, fixture.LockName)
		ttl := func(l redlatch.Locker, opts ...redlatch.AcquireOption) time.Duration {
			hold := r.Take(l, opts...)
			defer r.Release(hold)
			return r.Server.TTL(t, fixture.LockName)
		}
		r.IsLost(r.Take(l), redlatch.ErrLost) // by the client's MaxHold
		patient := redlatch.With(l, redlatch.WithWait(3*wait), redlatch.WithLease(time.Minute))
		require.InDelta(t, time.Minute, ttl(patient), float64(5*time.Second), "the lock's lease")
		require.InDelta(t, time.Hour, ttl(patient, redlatch.WithLease(time.Hour)), float64(5*time.Second), "the call's lease")
		outer := redlatch.With(patient, redlatch.WithLease(time.Hour))
		require.InDelta(t, time.Hour, ttl(outer), float64(5*time.Second), "the outer default")

		hold := r.Take(r.OtherLock())
		for l, limits := range map[redlatch.Locker][2]time.Duration{l: {wait, 3 * wait}, patient: {3 * wait, time.Hour}} {
			began := time.Now()
			_, err := l.Lock(t.Context())
			require.ErrorIs(t, err, redlatch.ErrNotAcquired)
			require.GreaterOrEqual(t, time.Since(began), limits[0])
			require.Less(t, time.Since(began), limits[1])
			_, err = l.TryLock(t.Context())
			require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		}
		r.Release(hold)
		_, err := redlatch.With(l, redlatch.WithLease(-1)).TryLock(t.Context())
		require.ErrorContains(t, err, "WithLease")
		_, err = multilock.New(l, patient).TryLock(t.Context())
		require.ErrorContains(t, err, "the same lock", "a lock stays the same with other defaults")
	})
}

// Ping is for a readiness probe. A server that answers may still have no lock to give.
func TestPingFailsWhereNoLockCanBeHad(t *testing.T) {
	t.Parallel()
	for name, command := range map[string][]string{
		"Full":           {"CONFIG", "SET", "maxmemory", "1"},
		"TooFewReplicas": {"CONFIG", "SET", "min-replicas-to-write", "1"},
		"Replica":        {"REPLICAOF", "127.0.0.1", "1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			client := fixture.Open(t, server.URL(), fixture.NoRetry)
			require.NoError(t, client.Ping(t.Context()))
			server.Do(t, command...)
			_, locking := rlock.New(client, "order:1001").TryLock(t.Context())
			for _, err := range []error{locking, client.Ping(t.Context())} {
				require.ErrorIs(t, err, redlatch.ErrUnavailable)
				require.Equal(t, 1, strings.Count(err.Error(), server.Addr()), "%v: which server refuses must be clear, once", err)
			}
		})
	}
}
