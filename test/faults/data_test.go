package faults_test

import (
	"context"
	"testing"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// No call takes somebody's hash for a lock, whether it is free, held or to be freed.
func TestEveryCallSaysThatDataIsNoLock(t *testing.T) {
	t.Parallel()
	type handle interface {
		redlatch.Locker
		ForceUnlock(context.Context) (bool, error)
		IsLocked(context.Context) (bool, error)
		Inspect(context.Context) (redlatch.Inspection, error)
	}
	server, ctx := redistest.Start(t), t.Context()
	for _, skip := range []bool{false, true} {
		client := fixture.Open(t, server.URL(), func(c *config.Config) { c.SkipKindCheck = skip })
		for _, fields := range [][]string{{"item", "teapot"}, {"sku:7", "1"}, {"a", "1", "b", "2"}, {"mode", "read", "tries", "3"}} {
			server.Do(t, "FLUSHALL")
			server.Do(t, append([]string{"HSET", fixture.LockName}, fields...)...)
			server.Do(t, "EXPIRE", fixture.LockName, "3600")
			for name, kind := range fixture.EveryKind() {
				lock, single := kind(client, fixture.LockName).(handle)
				if !single {
					continue
				}
				_, tried := lock.TryLock(ctx)
				_, asked := lock.IsLocked(ctx)
				_, read := lock.Inspect(ctx)
				_, forced := lock.ForceUnlock(ctx)
				for i, err := range []error{tried, asked, read, forced} {
					require.ErrorIs(t, err, redlatch.ErrWrongType, "call %d of %s on %q", i, name, fields)
					require.ErrorContains(t, err, "choose a different name", "call %d of %s on %q", i, name, fields)
					require.NotContains(t, err.Error(), "different kind of lock", "call %d of %s on %q", i, name, fields)
				}
				require.Equal(t, fields, server.Do(t, "HGETALL", fixture.LockName).Texts(), name)
			}
		}
	}
}

func TestStringUnderTheNameOfALockSaysWhatToDo(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	server.Do(t, "SET", fixture.LockName, "s3cret")
	for name, kind := range fixture.EveryKind() {
		_, err := kind(client, fixture.LockName).TryLock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrWrongType, name)
		require.ErrorAs(t, err, new(*rueidis.RedisError), name)
		require.Regexp(t, "holds other data [(]check it with TYPE[)]: WRONGTYPE .*; choose a different name", err.Error(), name)
		require.NotRegexp(t, "[0-9a-f]{40}|user_script|ShedLock|s3cret", err.Error(), name)
	}
}
