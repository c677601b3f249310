package failover_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// restartDelay is longer than all retries of a call.
const restartDelay = time.Minute

func withRestartDelay(c *config.Config) { c.RestartDelay = restartDelay }

func restart(t *testing.T, servers ...*redistest.Server) (at time.Time) {
	t.Helper()
	for _, server := range servers {
		server.Kill(t)
		at = time.Now()
		server.Restart(t)
	}
	return at
}

func requireTooYoung(t *testing.T, err error) {
	t.Helper()
	require.ErrorIs(t, err, redlatch.ErrUnavailable)
	require.NotErrorIs(t, err, redlatch.ErrNotAcquired)
	require.NotErrorIs(t, err, redlatch.ErrRefused)
	require.Regexp(t, `RestartDelay prevents it from granting locks for another [1-9]`, err.Error())
}

// requireWaitsOut queues a call that waits the delay out between two calls with short limits.
func requireWaitsOut(t *testing.T, l redlatch.Locker, started time.Time) {
	t.Helper()
	_, err := l.TryLock(t.Context())
	requireTooYoung(t, err)
	before := fixture.Start(t, l, redlatch.WithWait(3*time.Second))
	time.Sleep(time.Second)
	patient := fixture.Start(t, l)
	time.Sleep(time.Second)
	requireTooYoung(t, fixture.Start(t, l, redlatch.WithWait(2*time.Second)).Fails())
	requireTooYoung(t, before.Fails())
	time.Sleep(time.Until(started.Add(restartDelay - time.Second/2)))
	patient.Waits()
	fixture.Release(t, patient.Succeeds())
	require.WithinRange(t, time.Now(), started.Add(restartDelay), started.Add(restartDelay+2500*time.Millisecond))
}

func TestRestartDelay_KeepsEachKindFromAYoungServer(t *testing.T) {
	t.Parallel()
	kinds := fixture.EveryKind()
	kinds["spin"] = func(c *redlatch.Client, name string) redlatch.Locker { return rlock.New(c, name, rlock.Spin(nil)) }
	kinds["permit"] = func(c *redlatch.Client, name string) redlatch.Locker { return semaphore.NewExpirable(c, name) }
	for kind, newLock := range kinds {
		virtually(t, kind, func(t *testing.T) {
			server, logs := redistest.Start(t), &fixture.LogBuffer{}
			cfg := config.Config{Servers: config.Single(server.URL()), RestartDelay: restartDelay, RetryAttempts: config.NoRetry}
			client := fixture.Client(t, cfg, nil, logs.Option())
			for round := 1; round <= 4; round++ {
				started := restart(t, server)
				if kind == "permit" {
					server.Do(t, "SET", "job", "1")
				}
				if round == 4 {
					time.Sleep(restartDelay / 2)
					client = fixture.Client(t, cfg, nil, logs.Option())
				}
				time.Sleep(time.Second)
				requireWaitsOut(t, newLock(client, "job"), started)
				require.Equal(t, round, logs.Count("RestartDelay"))
			}
			fixture.IsFree(t, newLock(fixture.Client(t, cfg, nil), "job"))
		})
	}
}

func TestRestartDelay_KeepsCountedPermits(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		_, client := fixture.StartServer(t, withRestartDelay)
		permits := semaphore.New(client, "job")
		require.NoError(t, permits.Release(t.Context(), 2))
		requireTooYoung(t, permits.TryAcquire(t.Context(), 1))
		_, err := permits.DrainPermits(t.Context())
		requireTooYoung(t, err)
		require.InDelta(t, restartDelay, took(func() { require.NoError(t, permits.Acquire(t.Context(), 2)) }), float64(time.Second))
	})
}

func TestRestartDelay_EarlierHolderStopsBeforeItsWaiterStarts(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		f := fixture.New(t, withRestartDelay)
		f.Other = fixture.Open(t, f.Server.URL(), withRestartDelay)
		time.Sleep(restartDelay + time.Second)
		earlier := f.Take(f.Lock())
		hasty := f.Start(f.OtherLock(), redlatch.WithWait(5*time.Second))
		f.AwaitListener()
		next := f.Start(f.OtherLock())
		f.Relay.Down()
		restart(t, f.Server)
		requireTooYoung(t, hasty.Fails())
		<-earlier.Context().Done()
		next.Waits()
		time.Sleep(restartDelay / 2)
		f.RequireSoleHolder(next.Succeeds(), 1)
	})
}

func TestRestartDelay_HoldsGoOnAtAYoungSuccessor(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 1, func(f *fronted) {
		started := time.Now().Add(-firstAge)
		f.Client = fixture.Client(f, config.Config{Servers: f.describe(f.front.URL()), RestartDelay: restartDelay}, nil)
		requireWaitsOut(f.T, f.Lock(), started)
		held := f.Take(f.Lock())
		started = restart(f.T, f.servers.Replicas()[0].Server)
		f.servers.Promote(f, f.servers.Master())
		f.servers.Promote(f, f.promote(0))
		time.Sleep(40 * time.Second) // longer than a lease
		f.Release(f.TakeAs(held.Context(), f.Lock()), held)
		requireWaitsOut(f.T, f.Lock(), started)
	})
}

func TestRestartDelay_AppliesToEachServerOfARedLock(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		started := time.Now()
		servers, members := make([]*redistest.Server, 3), make([]redlatch.Locker, 3)
		for i := range servers {
			server, client := fixture.StartServer(t, withRestartDelay)
			servers[i], members[i] = server, rlock.New(client, "job")
		}
		red := multilock.NewRed(members...)
		requireWaitsOut(t, red, started)
		started = restart(t, servers[0])
		time.Sleep(time.Second)
		hold, err := red.TryLock(t.Context())
		require.NoError(t, err)
		require.Zero(t, servers[0].Do(t, "EXISTS", "job").Int())
		fixture.Release(t, hold)
		servers[1].Kill(t)
		requireWaitsOut(t, red, started)
	})
}

func TestRestartDelay_AppliesOnRealServersOfEachTopology(t *testing.T) {
	t.Parallel()
	const delay = 4 * time.Second
	for name, start := range map[string]func(*testing.T) redistest.FailoverServers{
		"Cluster": func(t *testing.T) redistest.FailoverServers {
			return redistest.StartCluster(t, redistest.WithReplicas(0))
		},
		"Sentinel": func(t *testing.T) redistest.FailoverServers { return redistest.StartSentinel(t) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, start(t), func(c *config.Config) { c.RestartDelay = delay })
			_, err := rlock.New(d.open(nil, func(c *config.Config) { c.RestartDelay = time.Hour }), "job").TryLock(t.Context())
			requireTooYoung(t, err)
			d.Release(d.Take(d.Lock()))
			master := d.master()
			started := restart(t, master.Server)
			hold := d.Take(d.Lock(), redlatch.WithWait(time.Minute))
			require.True(t, time.Since(started) >= delay || d.master() != master, "granted by a young server")
			d.Release(hold)
		})
	}
}

func TestRestartDelay_OpenNeedsTheAge(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 0, func(f *fronted) {
		f.answerINFO(onlyINFOReplication)
		_, err := redlatch.Open(context.Background(), config.Config{Servers: f.describe(f.front.URL()), RestartDelay: time.Second})
		require.ErrorContains(f, err, "RestartDelay needs the server's uptime")
		require.ErrorContains(f, err, "allow INFO server")

		f.answerINFO(func([]string) redistest.Action { return redistest.AnswerText("uptime_in_seconds:9\r\nrole:master\r\n") }) // as Kvrocks
		_, err = redlatch.Open(context.Background(), config.Config{Servers: f.describe(f.front.URL()), RestartDelay: time.Second})
		require.ErrorContains(f, err, "do not set RestartDelay")
		require.NotContains(f, err.Error(), "allow")
	})
}
