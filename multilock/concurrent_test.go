package multilock_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

func TestMembersBehindABusyOneAreNotKeptWhileItIsWaitedFor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		names := []string{"a", "b", "c", "d", "e"}
		busy, lock := fixture.Take(t, rlock.New(server.Client(), "c")), all(server.Client(), names...).InTurn()
		done := make(chan error)
		go func() {
			done <- redlatch.Do(t.Context(), lock, func(context.Context) error {
				assert.ElementsMatch(t, names, fixture.Locks(server.Keys()))
				return nil
			})
		}()
		synctest.Wait()
		require.ElementsMatch(t, names[:3], fixture.Locks(server.Keys()))
		fixture.Release(t, busy)
		require.NoError(t, <-done)
		require.Empty(t, fixture.Locks(server.Keys()))
	})
}

func TestOverlappingCallersWithManyMembersAllFinish(t *testing.T) {
	t.Parallel()
	for _, pool := range []int{8, 30} {
		synctest.Test(t, func(t *testing.T) {
			server := redlatchtest.New(t)
			server.Delay(time.Millisecond)
			defer server.Delay(0)
			var callers sync.WaitGroup
			for caller := range uint64(6) {
				client, names, draw := server.Client(), numbered(pool), rand.New(rand.NewPCG(caller, 0))
				callers.Go(func() {
					for range 4 {
						draw.Shuffle(pool, func(i, j int) { names[i], names[j] = names[j], names[i] })
						assert.NoError(t, redlatch.Do(t.Context(), all(client, names[:6]...), func(context.Context) error {
							time.Sleep(2 * time.Millisecond)
							return nil
						}, redlatch.WithWait(time.Minute)))
					}
				})
			}
			callers.Wait()
			require.Empty(t, fixture.Locks(server.Keys()))
		})
	}
}

// overriding is a user's locker that has its other methods from a lock of this module.
type overriding struct {
	*redlatch.Handle
	before func()
}

func (l overriding) TryLock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	l.before()
	return l.Handle.TryLock(ctx, opts...)
}

func TestLockersThatEmbedALockAreAskedOneByOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client := redlatchtest.New(t).Client()
		var running atomic.Int32
		alone := func() {
			defer running.Add(-1)
			assert.EqualValues(t, 1, running.Add(1))
			time.Sleep(time.Millisecond)
		}
		var members []redlatch.Locker
		for _, name := range numbered(5) {
			// A type without a name is of no package, and so not of this module.
			members = append(members, &struct{ overriding }{overriding{rlock.New(client, name).Handle, alone}})
		}
		require.NoError(t, redlatch.Do(t.Context(), multilock.New(members...), func(context.Context) error { return nil }))
	})
}

// The wait limit expires during the opening batch, so the call never waits for its first member.
func TestErrorOfAWaitingCallDoesNotNameItsSingleAttempts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		lock := all(server.Client(), "a", "b").InTurn()
		fixture.Release(t, fixture.Take(t, lock)) // loads the scripts
		fixture.Take(t, rlock.New(server.Client(), "a"))
		_, err := lock.TryLock(t.Context())
		require.ErrorContains(t, err, `member 1: redlatch: try lock "a"`)

		server.Delay(2 * time.Millisecond)
		defer server.Delay(0)
		_, err = lock.Lock(t.Context(), redlatch.WithWait(time.Millisecond))
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		require.ErrorContains(t, err, `member 1: redlatch: lock "a"`)
	})
}
