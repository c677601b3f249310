package redlatchtest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
)

func TestALockerNeedsNoServer(t *testing.T) {
	t.Parallel()
	l := redlatchtest.NewLocker("order:1001")
	require.NoError(t, redlatch.Do(t.Context(), l, func(ctx context.Context) error {
		require.Equal(t, 1, l.Holds())
		return ctx.Err()
	}))
	require.Zero(t, l.Holds())

	err := redlatch.Do(t.Context(), l, func(ctx context.Context) error {
		l.Lose()
		<-ctx.Done()
		return context.Cause(ctx)
	})
	require.ErrorIs(t, err, redlatch.ErrLost)

	l.Fail(redlatch.ErrNotAcquired)
	_, err = l.TryLock(t.Context())
	require.ErrorIs(t, err, redlatch.ErrNotAcquired)
	require.ErrorContains(t, err, "order:1001")
	l.Fail(nil)
	_, err = l.TryLock(t.Context(), redlatch.WithLease(-1))
	require.ErrorContains(t, err, "WithLease")

	hold, err := l.TryLock(t.Context())
	require.NoError(t, err)
	require.False(t, hold.ValidUntil().IsZero())
	require.NoError(t, hold.Unlock(t.Context()))
	require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrNotHeld)
	require.ErrorIs(t, hold.Err(), redlatch.ErrNotHeld)
}

func TestFencedLockerKeepsTheTokenInAReentry(t *testing.T) {
	t.Parallel()
	lock, other := redlatchtest.NewFencedLocker("a"), redlatchtest.NewFencedLocker("b")
	take := func(ctx context.Context, l redlatch.Locker) *redlatch.Hold {
		hold, err := l.Lock(ctx)
		require.NoError(t, err)
		return hold
	}
	take(t.Context(), lock)
	outer := take(t.Context(), lock)
	between := take(outer.Context(), other)
	inner := take(between.Context(), lock)
	lock.Lose()
	afterLoss := take(context.WithoutCancel(inner.Context()), lock)
	require.Equal(t, []int64{2, 1, 2, 3}, []int64{outer.Token(), between.Token(), inner.Token(), afterLoss.Token()})
}

func TestFencedLockerGivesGrowingTokens(t *testing.T) {
	t.Parallel()
	lock := redlatchtest.NewFencedLocker("a")
	first := redlatchtest.Hold(t, lock)
	lock.Lose()
	second := redlatchtest.Hold(t, lock)
	ticket, err := second.Detach(t.Context(), time.Hour)
	require.NoError(t, err)
	resumed := redlatchtest.Hold(t, lock.Ticket(ticket))
	require.Equal(t, []int64{1, 2, 3}, []int64{first.Token(), second.Token(), resumed.Token()})

	all := redlatchtest.Hold(t, multilock.New(lock, redlatchtest.NewFencedLocker("b"), redlatchtest.NewLocker("plain")))
	require.Equal(t, map[string]int64{"a": 4, "b": 1}, all.Tokens())
	require.NoError(t, all.Unlock(t.Context()))
}
