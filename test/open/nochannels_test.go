package open_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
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
