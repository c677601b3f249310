package open_test

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// withoutPubSub starts a server, and returns the config of a user that has neither channels nor
// their commands.
func withoutPubSub(t *testing.T) (*redistest.Server, config.Config) {
	t.Helper()
	server := redistest.Start(t, redistest.WithUser("poller on >s3cret ~* resetchannels +@all -@pubsub"))
	return server, config.Config{Servers: config.Single(server.URL()), Username: "poller", Password: "s3cret"}
}

func TestSpinLocksNeedNoPubSub(t *testing.T) {
	t.Parallel()
	server, cfg := withoutPubSub(t)
	seen := make(fixture.Events, 100)
	one := rlock.New(fixture.Client(t, cfg, nil), fixture.LockName, rlock.Spin(nil))
	two := rlock.New(fixture.Client(t, cfg, nil, redlatch.WithObserver(seen)), fixture.LockName, rlock.Spin(nil))
	hold := fixture.Take(t, one)
	waiter := fixture.Start(t, two)
	seen.Await(t, redlatch.EventWaiting)
	fixture.Release(t, hold)
	waiter.Succeeds()
	freed, err := one.ForceUnlock(t.Context())
	require.NoError(t, err)
	require.True(t, freed)
	fixture.RequireNothingLeft(t, server)
}

func TestLockThatNeedsPubSubSaysWhatToGrantAndLeavesNothing(t *testing.T) {
	t.Parallel()
	for name, kind := range fixture.EveryKind() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, cfg := withoutPubSub(t)
			client, other := fixture.Client(t, cfg, nil), fixture.Open(t, server.URL())
			blocking := kind
			if name == "read" {
				blocking = fixture.EveryKind()["write"]
			}
			hold := fixture.Take(t, blocking(other, fixture.LockName))
			_, err := kind(client, fixture.LockName).Lock(t.Context(), redlatch.WithWait(time.Second))
			require.Error(t, err)
			if name == "fair" {
				require.ErrorIs(t, err, redlatch.ErrRefused)
				require.ErrorContains(t, err, "&redisson_* +publish +subscribe +unsubscribe +ping")
			}
			fixture.Release(t, hold)
			fixture.Until(t, func() bool { return len(leftOn(t, server)) == 0 }, "an empty server")

			err = fixture.Take(t, kind(client, fixture.LockName)).Unlock(context.Background())
			if name == "fair" { // it publishes only if somebody waits
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, "released, but")
				require.ErrorContains(t, err, "&redisson_* +publish +subscribe +unsubscribe +ping")
			}
			require.Empty(t, leftOn(t, server))
		})
	}
}

// leftOn are the keys of locks, without the tokens of fenced ones, which stay on purpose.
func leftOn(t *testing.T, server *redistest.Server) []string {
	t.Helper()
	return slices.DeleteFunc(fixture.Locks(server.Snapshot(t).Keys()), func(key string) bool {
		return strings.HasPrefix(key, "redisson_lock_token:")
	})
}

// Since Redis 7, that is what a user gets whose rule names no channels.
func withoutChannels(t *testing.T) (*redistest.Server, config.Config) {
	t.Helper()
	server := redistest.Start(t, redistest.WithUser("app on >s3cret ~* resetchannels +@all"))
	return server, config.Config{Servers: config.Single(server.URL()), Username: "app", Password: "s3cret", FallbackPoll: time.Hour}
}

func permit(c *redlatch.Client, name string) redlatch.Locker {
	return semaphore.NewExpirable(c, name, semaphore.Total(1))
}

func TestWaitersWithoutChannelsPoll(t *testing.T) {
	t.Parallel()
	kinds := fixture.EveryKind()
	kinds["permit"] = permit
	delete(kinds, "fair")
	for name, kind := range kinds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, cfg := withoutChannels(t)
			blocking := kind
			if name == "read" {
				blocking = kinds["write"]
			}
			client, other := fixture.Client(t, cfg, nil), fixture.Open(t, server.URL())
			for range 3 {
				hold := fixture.Take(t, blocking(other, fixture.LockName), redlatch.WithLease(time.Hour))
				refused := refusedSubscriptions(t, server)
				var calls []*fixture.Call
				for range 3 {
					calls = append(calls, fixture.Go(t, func() error { return redlatch.Run(t.Context(), kind(client, fixture.LockName), noWork) }))
				}
				fixture.Until(t, func() bool { return refusedSubscriptions(t, server) != refused }, "a refused subscription")
				fixture.Release(t, hold)
				for _, call := range calls {
					require.NoError(t, call.Ends())
				}
			}
		})
	}
}

func noWork(context.Context) error { return nil }

// refusedSubscriptions is the server's line of statistics for SUBSCRIBE, which counts refusals too.
func refusedSubscriptions(t *testing.T, server *redistest.Server) string {
	t.Helper()
	return regexp.MustCompile(`cmdstat_subscribe:.*`).FindString(server.Do(t, "INFO", "commandstats").Text())
}

func TestLatchWithoutChannelsOpens(t *testing.T) {
	t.Parallel()
	server, cfg := withoutChannels(t)
	other := countdown.New(fixture.Open(t, server.URL()), "loaded")
	_, err := other.TrySetCount(t.Context(), 1)
	require.NoError(t, err)
	own := countdown.New(fixture.Client(t, cfg, nil), "loaded")
	call := fixture.Go(t, func() error { return own.Wait(t.Context()) })
	fixture.Until(t, func() bool { return refusedSubscriptions(t, server) != "" }, "a refused subscription")
	call.Waits()
	require.NoError(t, other.CountDown(t.Context()))
	require.NoError(t, call.Ends())
}

// If each call had to poll, they would need 40 s together.
func TestReleaseOfPermitsWithoutChannelsWakesItsOwnClient(t *testing.T) {
	t.Parallel()
	_, cfg := withoutChannels(t)
	permits := semaphore.New(fixture.Client(t, cfg, nil), fixture.LockName)
	_, err := permits.TrySetPermits(t.Context(), 1)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), fixture.Patience)
	defer cancel()
	var calls errgroup.Group
	for range 100 {
		calls.Go(func() error {
			if err := permits.Acquire(ctx, 1); err != nil {
				return err
			}
			time.Sleep(5 * time.Millisecond) // the next waiter is refused meanwhile
			return permits.Release(ctx, 1)
		})
	}
	require.NoError(t, calls.Wait())
}

func TestLogNamesTheMissingChannelsOnceForManyCalls(t *testing.T) {
	t.Parallel()
	_, cfg := withoutChannels(t)
	var log fixture.LogBuffer
	client := fixture.Client(t, cfg, nil, log.Option())
	for _, kind := range []fixture.MakeLock{fixture.EveryKind()["plain"], fixture.EveryKind()["write"], permit} {
		lock := kind(client, uuid.NewString())
		for range 3 {
			require.NoError(t, redlatch.Run(t.Context(), lock, func(ctx context.Context) error {
				_, err := lock.Lock(redlatch.WithoutOwner(ctx), redlatch.WithWait(100*time.Millisecond))
				require.Error(t, err)
				return nil
			}))
		}
	}
	require.NoError(t, client.Close())
	warnings := regexp.MustCompile(`level=WARN.*`).FindAllString(log.String(), -1)
	require.Len(t, warnings, 3, "of Open, of a subscription, and of a release")
	for _, warning := range warnings {
		require.Contains(t, warning, "&redisson_* +publish +subscribe")
	}
	require.Equal(t, 2, log.Count("Java waiters are not notified"))
	require.Equal(t, 2, log.Count("this user's waiters poll, other users' Go waiters wake up seconds late"))
}
