package life_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

const (
	shortWait    = 10 * time.Millisecond
	distantReply = 70 * time.Millisecond
)

func kindsThatWait() map[string]fixture.MakeLock {
	kinds := fixture.EveryKind()
	kinds["spin"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return rlock.New(c, name, rlock.Spin(nil))
	}
	kinds["permit"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return semaphore.NewExpirable(c, name, semaphore.Total(1))
	}
	kinds["RedLock"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return multilock.NewRed(rlock.New(c, name), rlock.New(c, "second"), rlock.New(c, "third"))
	}
	kinds["nested multi"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return multilock.New(kinds["multi"](c, name), fairlock.New(c, "second"), kinds["permit"](c, "third"))
	}
	return kinds
}

func requireNamesShortWait(t *testing.T, err error) {
	t.Helper()
	require.ErrorIs(t, err, redlatch.ErrUnavailable)
	require.NotErrorIs(t, err, redlatch.ErrNotAcquired, "nobody has the lock")
	require.NotErrorIs(t, err, context.DeadlineExceeded)
	var failed *redlatch.Error
	require.ErrorAs(t, err, &failed)
	require.Zero(t, failed.Wait, "the field is set only with ErrNotAcquired")
	require.ErrorContains(t, err, "(wait limit 10ms)")
	require.Equal(t, 1, strings.Count(err.Error(), "wait limit"), "members name no limit: %v", err)
}

func TestWaitThatEndsBeforeTheReplyNamesItsLimit(t *testing.T) {
	for name, makeLock := range kindsThatWait() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := redlatchtest.New(t)
				lock := makeLock(server.Client(), fixture.LockName)
				server.Delay(distantReply)
				fixture.Release(t, fixture.Take(t, lock, redlatch.WithWait(0)))
				for range 3 { // the later calls meet the clean-up of the earlier calls
					_, err := lock.Lock(t.Context(), redlatch.WithWait(shortWait))
					requireNamesShortWait(t, err)
				}
			})
		})
	}
}

func TestMaxWaitThatEndsBeforeTheReplyIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client := server.Open(config.Config{MaxWait: shortWait})
		seats := semaphore.New(client, "seats")
		_, err := seats.TrySetPermits(t.Context(), 1)
		require.NoError(t, err)
		server.Delay(distantReply)
		requireNamesShortWait(t, seats.Acquire(t.Context(), 1))
		_, err = rlock.New(client, fixture.LockName).Lock(t.Context())
		requireNamesShortWait(t, err)
	})
}

func TestOutageNamesNoWaitLimitThatHasNotExpired(t *testing.T) {
	for name, makeLock := range kindsThatWait() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := redlatchtest.New(t)
				lock := makeLock(server.Client(), fixture.LockName)
				server.Down()
				defer server.Up()
				_, err := lock.Lock(t.Context(), redlatch.WithWait(time.Hour))
				require.ErrorIs(t, err, redlatch.ErrUnavailable)
				require.NotContains(t, err.Error(), "wait limit")
			})
		})
	}
}
