package redlatchtest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// The recipe is that of the package's comment.
func TestCrashUnderRunLeavesTheLockUntilItsLeaseEnds(t *testing.T) {
	t.Parallel()
	for _, fromTheWork := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			server := redlatchtest.New(t)
			client := server.Client()
			next := rlock.New(server.Client(), "order:1001")
			crash := func() {
				server.Down()
				_ = client.Close() // always nil
				server.Up()
			}
			start := time.Now()
			if !fromTheWork {
				time.AfterFunc(time.Second, crash)
			}
			err := redlatch.Run(t.Context(), rlock.New(client, "order:1001"), func(ctx context.Context) error {
				if fromTheWork {
					crash()
				}
				<-ctx.Done()
				return context.Cause(ctx)
			})
			require.ErrorIs(t, err, redlatch.ErrLost)

			time.Sleep(config.DefaultLockWatchdogTimeout - time.Second - time.Since(start))
			_, err = next.TryLock(t.Context())
			require.ErrorIs(t, err, redlatch.ErrNotAcquired)
			time.Sleep(2 * time.Second)
			redlatchtest.Hold(t, next)
		})
	}
}
