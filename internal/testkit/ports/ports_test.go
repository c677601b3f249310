package ports_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/ports"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

const key = fixture.LockName

func TestMain(m *testing.M) { fixture.Main(m) }

func TestOnlyAPositiveLeaseCancelsLongWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lock := rlock.New(redlatchtest.New(t).Client(), key)
		work := func(ctx context.Context) error {
			time.Sleep(time.Minute)
			return ctx.Err()
		}
		require.NoError(t, ports.WithLock(t.Context(), lock, 0, -1, work))
		require.NoError(t, ports.WithLock(t.Context(), lock, 0, 0, work))
		err := ports.WithLock(t.Context(), lock, 0, time.Second, work)
		require.ErrorIs(t, err, redlatch.ErrLost)
		require.ErrorIs(t, err, context.Canceled)
	})
}

func TestCommitAfterTheLeaseReportsTheLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lock := rlock.New(redlatchtest.New(t).Client(), key)
		hold := fixture.Take(t, lock, redlatch.WithLease(time.Second))
		<-hold.Lost()
		for range 2 { // at first, Redis still has the lock for the safety margin
			for _, ctx := range []context.Context{hold.Context(), t.Context()} {
				require.ErrorIs(t, ports.CommitIfHeld(ctx, lock, hold, func() error { return nil }), redlatch.ErrLost)
			}
			time.Sleep(time.Second)
		}
	})
}

// After a hand-off, Redis still names the first owner.
func TestWaiterThatWasHandedTheLockCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lock := rlock.New(redlatchtest.New(t).Client(), key)
		first := fixture.Take(t, lock)
		commits := 0
		commit := func() error { commits++; return nil }
		waiter := fixture.Go(t, func() error {
			return ports.WithLock(t.Context(), lock, time.Second, -1, func(ctx context.Context) error {
				time.Sleep(time.Second)
				return ports.CommitIfHeld(ctx, lock, redlatch.HoldOf(ctx), commit)
			})
		})
		synctest.Wait()
		leave := fixture.Backlog(t, lock)
		fixture.Release(t, first)
		leave()
		require.ErrorIs(t, ports.CommitIfHeld(t.Context(), lock, first, commit), redlatch.ErrLost)
		require.NoError(t, waiter.Ends())
		require.Equal(t, 1, commits)
	})
}

func TestHelperAndAspectReenterEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := redlatchtest.New(t).Client()
		lock := rlock.New(client, key)
		require.NoError(t, ports.WithLock(t.Context(), lock, 0, 0, func(ctx context.Context) error {
			locks := ports.RequestLocks{}
			working, err := locks.Lock(ctx, client, key, redlatch.WithWait(0))
			require.NoError(t, err)
			require.NoError(t, ports.WithLock(working, lock, 0, 0, context.Cause))
			return locks.Release(ctx, key)
		}))
		fixture.IsFree(t, lock)
	})
}

func TestReservationEndsWithoutALostHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, ctx := redlatchtest.New(t), t.Context()
		seen := make(fixture.Events, 1000)
		client, other := server.Client(redlatch.WithObserver(seen)), server.Client()
		reserve := func(lock redlatch.Locker) string {
			ticket, err := ports.Reserve(ctx, lock, time.Minute)
			require.NoError(t, err, "the former reservation has ended")
			_, err = ports.Reserve(ctx, lock, time.Minute)
			require.ErrorIs(t, err, redlatch.ErrNotAcquired)
			return ticket
		}

		lock := rlock.New(client, key)
		require.NoError(t, rlock.New(other, key).Release(ctx, reserve(lock)))
		reserve(lock)
		_, err := rlock.New(other, key).ForceUnlock(ctx)
		require.NoError(t, err)
		reserve(lock)

		permit := semaphore.NewExpirable(client, "exports", semaphore.Total(1))
		elsewhere := semaphore.NewExpirable(other, "exports")
		require.NoError(t, elsewhere.Release(ctx, reserve(permit)))
		reserve(permit)
		held, err := elsewhere.Held(ctx)
		require.NoError(t, err)
		require.NoError(t, elsewhere.ReleaseIDs(ctx, held[0].ID))
		reserve(permit)

		time.Sleep(time.Minute + time.Second)
		reserve(lock)
		reserve(permit)
		limit, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		require.NoError(t, client.Drain(limit))
		require.NotEmpty(t, seen)
		for len(seen) > 0 {
			require.NotErrorIs(t, (<-seen).Err, redlatch.ErrLost)
		}
	})
}

// docs/java-reference.md gives this as the port of isHeldByThread(id).
func TestInspectFindsAHolderByItsThreadID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := redlatchtest.New(t).Client()
		lock := rlock.New(client, key)
		first := fixture.TakeAs(t, redlatch.WithThreadID(t.Context(), 6), lock)
		waiter := fixture.StartAs(t, redlatch.WithThreadID(t.Context(), 7), lock)
		synctest.Wait()
		fixture.Release(t, first)
		require.NoError(t, waiter.Ends())
		state, err := lock.Inspect(t.Context())
		require.NoError(t, err)
		require.Len(t, state.Holders, 1)
		require.EqualValues(t, 7, state.Holders[0].Owner.ThreadID())
		require.Equal(t, client.ID(), state.Holders[0].Owner.ClientID())
		fixture.Release(t, waiter.Hold)
	})
}
