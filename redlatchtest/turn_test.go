package redlatchtest_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// The clock of a bubble stands still while a goroutine is busy, so no time can end the turn.
func TestCallersThatNeverSleepLetAnotherClientIn(t *testing.T) {
	for kind, locker := range map[string]func(*redlatch.Client) redlatch.Locker{
		"lock":   func(c *redlatch.Client) redlatch.Locker { return rlock.New(c, "x") },
		"permit": func(c *redlatch.Client) redlatch.Locker { return semaphore.NewExpirable(c, "x", semaphore.Total(1)) },
	} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const forEver = 200_000
				server := redlatchtest.New(t)
				busy, other := locker(server.Client()), locker(server.Client())
				first := fixture.Take(t, busy)
				var holds atomic.Int64
				var served atomic.Bool
				var all sync.WaitGroup
				for range 8 {
					all.Go(func() {
						for !served.Load() && holds.Add(1) < forEver {
							fixture.Release(t, fixture.Take(t, busy))
						}
					})
				}
				synctest.Wait()
				all.Go(func() {
					hold := fixture.Take(t, other)
					served.Store(true)
					fixture.Release(t, hold)
				})
				time.Sleep(time.Millisecond) // the turn has begun, and is still short
				fixture.Release(t, first)
				all.Wait()
				t.Log(holds.Load(), "holds")
				require.Less(t, holds.Load(), int64(forEver))
			})
		})
	}
}
