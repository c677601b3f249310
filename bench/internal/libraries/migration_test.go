package libraries_test

import (
	"testing"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// docs/migration-go.md says this of a rollout.
func TestRedsyncRedislockAndOursExcludeEachOther(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	client, err := redlatch.Open(t.Context(), redistest.Unhurried(config.Config{Servers: config.Single(server.URL())}))
	require.NoError(t, err)
	defer client.Close()
	old := redis.NewClient(&redis.Options{Addr: server.Addr()})
	defer old.Close()
	lock := rlock.New(client, "order:1001")
	hold, err := lock.Lock(t.Context())
	require.NoError(t, err)

	obtain := func() (*redislock.Lock, error) {
		return redislock.New(old).Obtain(t.Context(), lock.Name(), time.Minute,
			&redislock.Options{RetryStrategy: redislock.LinearBackoff(time.Millisecond)})
	}
	_, err = obtain()
	require.ErrorContains(t, err, "WRONGTYPE", "it does not wait")

	mutex := redsync.New(goredis.NewPool(old)).NewMutex(lock.Name(), redsync.WithRetryDelayFunc(func(int) time.Duration {
		require.NoError(t, hold.Unlock(t.Context())) // the first try has failed
		return time.Millisecond
	}))
	require.NoError(t, mutex.LockContext(t.Context()), "it waits")
	require.ErrorIs(t, hold.Err(), redlatch.ErrNotHeld)
	_, err = lock.Lock(t.Context())
	require.ErrorIs(t, err, redlatch.ErrWrongType)
	released, err := mutex.UnlockContext(t.Context())
	require.NoError(t, err)
	require.True(t, released)

	other, err := obtain()
	require.NoError(t, err)
	_, err = lock.Lock(t.Context())
	require.ErrorIs(t, err, redlatch.ErrWrongType)
	require.NoError(t, other.Release(t.Context()))
	hold, err = lock.TryLock(t.Context())
	require.NoError(t, err)
	require.NoError(t, hold.Unlock(t.Context()))
}
