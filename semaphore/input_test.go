package semaphore_test

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/semaphore"
)

func second[T any](_ T, err error) error { return err }

func TestBadInputIsRefusedAtOnceAndChangesNothing(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		e, _ := expirable(r, 3)
		s, ctx, id := semaphore.New(r.Client, name), r.Context(), strings.Repeat("ab", 16)
		began := time.Now()
		for i, err := range []error{
			second(e.TrySetPermits(ctx, -1)), e.SetPermits(ctx, math.MaxInt32+1), e.AddPermits(ctx, math.MaxInt32), e.AddPermits(ctx, math.MinInt32-1),
			second(e.Permits(0).Lock(ctx)), second(e.Permits(-1).TryLock(ctx)), second(e.Permits(semaphore.MaxPermitsPerCall + 1).Lock(ctx)),
			e.ReleaseIDs(ctx),
			s.Acquire(ctx, -1), s.TryAcquire(ctx, math.MaxInt32+1), s.Release(ctx, -1), s.Release(ctx, math.MaxInt32),
		} {
			require.ErrorIs(r, err, semaphore.ErrRange, "number %d", i)
		}
		for words, err := range map[string]error{
			"WithMinHold":          second(e.Lock(ctx, redlatch.WithMinHold(time.Second))),
			"not a permit id":      e.ReleaseIDs(ctx, id, "abc"),
			"listed twice":         e.ReleaseIDs(ctx, id, strings.ToUpper(id)),
			"lease 0s":             e.UpdateLease(ctx, id, 0),
			"lease -2ns":           second(e.Expire(ctx, -2)),
			"lease -1ns":           second(s.TrySetPermitsFor(ctx, 1, -1)),
			"is negative":          second(semaphore.NewExpirable(r.Client, name, semaphore.ClockMargin(-1)).Lock(ctx)),
			"3µs is less than 1ms": second(semaphore.NewExpirable(r.Client, name, semaphore.ClockMargin(3000)).Lock(ctx)),
			"more than half":       second(semaphore.NewExpirable(r.Client, name, semaphore.ClockMargin(time.Minute)).Lock(ctx)),
			"TrySetPermits":        second(semaphore.NewExpirable(r.Client, "never set").TryLock(ctx)),
		} {
			require.ErrorContains(r, err, words)
		}
		for i, option := range []redlatch.AcquireOption{
			redlatch.WithLease(time.Second), redlatch.WithMaxHold(time.Second), redlatch.WithMinHold(time.Second), redlatch.WithNote("mine"),
		} {
			require.ErrorContains(r, s.Acquire(ctx, 1, option), "NewExpirable", "option %d", i)
		}
		require.ErrorIs(r, second(e.Permits(4).Lock(ctx)), semaphore.ErrExceedsTotal)
		hold := r.Take(e.Permits(3))
		require.ErrorIs(r, e.AddPermits(ctx, math.MaxInt32), semaphore.ErrRange, "held permits come back")
		r.Release(hold)
		about(r, 0, time.Since(began))
		requireState(r, 3, 0)
	})
}

// everyCall calls each method once.
func everyCall(ctx context.Context, c *redlatch.Client, name string) []error {
	e, s, id := semaphore.NewExpirable(c, name), semaphore.New(c, name), strings.Repeat("ab", 16)
	return []error{
		second(e.TrySetPermits(ctx, 1)), e.SetPermits(ctx, 1), e.AddPermits(ctx, 1), second(e.AvailablePermits(ctx)),
		second(e.AcquiredPermits(ctx)), second(e.TotalPermits(ctx)), second(e.Expire(ctx, time.Hour)), second(e.RemainingTTL(ctx)),
		second(e.Delete(ctx)), second(e.Lock(ctx)), second(e.Permits(2).TryLock(ctx)),
		e.ReleaseIDs(ctx, id), e.UpdateLease(ctx, id, time.Hour), second(e.RemainingLease(ctx, id)), second(e.Held(ctx)),
		second(s.TrySetPermitsFor(ctx, 1, time.Hour)), s.AddPermits(ctx, 1), s.Acquire(ctx, 1), s.TryAcquire(ctx, 1), s.Release(ctx, 1),
		second(s.ReleaseIfExists(ctx, 1)), second(s.DrainPermits(ctx)), second(s.Delete(ctx)),
	}
}

func TestEachCallSaysWhatIsWrongWithItsNameOrClient(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		r.Take(r.Lock())
		r.Server.Do(r, "SET", "greeting", "hello")
		require.NoError(r, r.Other.Close())
		for _, c := range []struct {
			client *redlatch.Client
			name   string
			want   error
		}{
			{r.Client, fixture.LockName, redlatch.ErrWrongType}, {r.Client, "greeting", redlatch.ErrWrongType},
			{r.Client, "", redlatch.ErrBadName}, {nil, name, redlatch.ErrClosed}, {r.Other, name, redlatch.ErrClosed},
		} {
			for i, err := range everyCall(r.Context(), c.client, c.name) {
				var typed *redlatch.Error
				require.ErrorAs(r, err, &typed, "%q: number %d", c.name, i)
				require.ErrorIs(r, err, c.want, "%q: number %d", c.name, i)
				require.NotErrorIs(r, err, redlatch.ErrPending)
			}
		}
		require.ElementsMatch(r, []string{fixture.LockName, "greeting"}, r.Server.Snapshot(r).Keys())
	})
}

func TestMethodsOfThePlainSemaphore(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		s, ctx := semaphore.New(r.Client, name), r.Context()
		require.False(r, must(s.ReleaseIfExists(ctx, 1))(r))
		require.Zero(r, must(s.DrainPermits(ctx))(r))
		require.NoError(r, s.Acquire(ctx, 0))
		require.False(r, must(s.Delete(ctx))(r))
		require.Empty(r, r.Server.Snapshot(r).Keys())
		require.True(r, must(s.TrySetPermitsFor(ctx, 3, time.Hour))(r))
		require.False(r, must(s.TrySetPermits(ctx, 9))(r))
		require.NoError(r, s.Acquire(ctx, 2))
		require.ErrorIs(r, s.TryAcquire(ctx, 2), redlatch.ErrNotAcquired)
		require.ErrorIs(r, s.Acquire(ended(), 1), context.Canceled)
		require.NoError(r, s.Release(ended(), 4))
		require.True(r, must(s.ReleaseIfExists(ctx, 1))(r))
		about(r, time.Hour, must(s.RemainingTTL(ctx))(r))
		require.NoError(r, s.AddPermits(ctx, -8))
		require.Equal(r, semaphore.Never, must(s.RemainingTTL(ctx))(r))
		require.Equal(r, -2, must(s.DrainPermits(ctx))(r))
		require.Zero(r, must(s.AvailablePermits(ctx))(r))
		require.Len(r, r.Server.Snapshot(r).Keys(), 2, "the counter and one receipt")
	})
}

func TestSemaphoreCanBeInAMultiLockButNotInARedOne(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, _ := expirable(r, 2)
		for _, member := range []redlatch.Locker{own, redlatch.With(own.Permits(2)), multilock.New(own)} {
			require.ErrorContains(r, second(multilock.NewRed(member, r.Lock()).TryLock(r.Context())), "red lock of semaphores")
		}
		hold := r.Take(multilock.New(own.Permits(2), r.Lock()))
		requireState(r, 0, 2)
		r.Release(hold)
		requireState(r, 2, 0)
	})
}
