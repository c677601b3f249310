package multilock_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

func TestRedHoldWithALeaseHasADistantMember(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b, distant := redlatchtest.New(t), redlatchtest.New(t), redlatchtest.New(t)
		open := func() redlatch.Locker {
			return multilock.NewRed(rlock.New(a.Client(), "x"), rlock.New(b.Client(), "x"), rlock.New(distant.Client(), "x"))
		}
		first, second := open(), open()
		distant.Delay(200 * time.Millisecond)
		_, err := first.Lock(t.Context(), redlatch.WithLease(time.Minute))
		require.NoError(t, err)
		time.Sleep(5 * time.Second)
		a.Lose("x")
		_, err = second.TryLock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
	})
}

func TestFrozenFirstMemberDoesNotBlockTheLaterOnes(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		frozen, healthy := fixture.New(t, outlastsDeadlines), fixture.New(t)
		lock := multilock.New(rlock.New(frozen.Client, "a"), rlock.New(healthy.Client, "b"))
		frozen.Server.Stop(t)
		call := fixture.Go(t, func() error { return lockUntil(time.Second, lock) })
		time.Sleep(200 * time.Millisecond)
		fixture.IsFree(t, rlock.New(healthy.Other, "b"))
		time.Sleep(time.Second)
		require.ErrorIs(t, call.Ends(), redlatch.ErrUnavailable)
	})
}

func TestSlowFirstMemberCostsTheLaterOnesOneMoreAttempt(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const trip = 300 * time.Millisecond
		slow, near := fixture.New(t, outlastsDeadlines), fixture.New(t)
		lock := multilock.New(rlock.New(slow.Client, "a"), rlock.New(near.Client, "b"), rlock.New(near.Client, "c"))
		fixture.Release(t, fixture.Take(t, lock))
		slow.Relay.RoundTrip(trip)
		began := time.Now()
		hold := fixture.Take(t, lock)
		require.Less(t, time.Since(began), 2*trip)
		fixture.IsHeld(t, rlock.New(slow.Other, "a"))
		fixture.IsHeld(t, rlock.New(near.Other, "b"))
		fixture.IsHeld(t, rlock.New(near.Other, "c"))
		fixture.Release(t, hold)
		fixture.AwaitNothingLeft(t, near.Server)
	})
}
