package life_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

const (
	holdLimit = 5 * time.Second
	lastLease = config.DefaultLockWatchdogTimeout // how long a lock can outlast its limit
)

var limited = redlatch.WithMaxHold(holdLimit)

// limitedLock is a lock whose holds a test limits.
type limitedLock struct {
	redlatch.Locker
	server *redlatchtest.Server
	with   func(config.Config) redlatch.Locker // the same lock in another client
	rival  redlatch.Locker
	shared bool
}

// eachLimitedLock runs a test on the virtual clock for each kind of lock, and for a permit unless
// the test re-enters.
func eachLimitedLock(t *testing.T, reenters bool, test func(*testing.T, limitedLock)) {
	kinds := fixture.EveryKind()
	if !reenters {
		kinds["permit"] = func(c *redlatch.Client, name string) redlatch.Locker {
			return semaphore.NewExpirable(c, name, semaphore.Total(1))
		}
	}
	for kind, newLock := range kinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := limitedLock{server: redlatchtest.New(t), shared: kind == "read"}
				l.with = func(cfg config.Config) redlatch.Locker { return newLock(l.server.Open(cfg), "job") }
				l.Locker, l.rival = l.with(config.Config{}), l.with(config.Config{})
				if l.shared {
					l.rival = rwlock.New(l.server.Client(), "job").Write()
				}
				test(t, l)
			})
		})
	}
}

// requireCancelledAfter waits for the end of ctx, which a MaxHold must cause after d.
func requireCancelledAfter(ctx context.Context, t *testing.T, d time.Duration) {
	t.Helper()
	began := time.Now()
	select {
	case <-ctx.Done():
	case <-time.After(2 * d):
	}
	require.InDelta(t, d.Seconds(), time.Since(began).Seconds(), 0.1)
	require.ErrorIs(t, context.Cause(ctx), redlatch.ErrLost)
	require.Regexp(t, `^hold "job.*": reached the limit of 5s set by WithMaxHold`, context.Cause(ctx).Error())
}

// worksFor returns work that fails if its context has ended after d.
func worksFor(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		time.Sleep(d)
		return ctx.Err()
	}
}

func TestMaxHoldCancelsTheContextWhileTheLockIsHeld(t *testing.T) {
	t.Parallel()
	eachLimitedLock(t, false, func(t *testing.T, l limitedLock) {
		for _, lock := range []redlatch.Locker{redlatch.With(l.Locker, limited), l.with(config.Config{MaxHold: holdLimit})} {
			hold := fixture.Take(t, lock)
			requireCancelledAfter(hold.Context(), t, holdLimit)
			require.NoError(t, hold.Err())
			fixture.IsHeld(t, l.rival)
			l.server.Delay(300 * time.Millisecond) // a release in a context that is done would not wait so long
			require.NoError(t, hold.Unlock(hold.Context()))
			l.server.Delay(0)
			fixture.IsFree(t, l.rival)
		}
	})
}

func TestContextOfAHoldThatWasReleasedBeforeItsLimitSaysSo(t *testing.T) {
	t.Parallel()
	eachLimitedLock(t, false, func(t *testing.T, l limitedLock) {
		hold := fixture.Take(t, l, limited)
		fixture.Release(t, hold)
		time.Sleep(2 * holdLimit)
		require.ErrorIs(t, context.Cause(hold.Context()), redlatch.ErrNotHeld)
	})
}

func TestMaxHoldCancelsAResumedTicket(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client := redlatchtest.New(t).Client()
		for _, lock := range []redlatch.Locker{rlock.New(client, "job:1"), semaphore.NewExpirable(client, "job:2", semaphore.Total(1))} {
			ticket, err := fixture.Take(t, lock).Detach(t.Context(), time.Hour)
			require.NoError(t, err)
			hold := fixture.Take(t, redlatch.TicketsOf(lock).Ticket(ticket), limited)
			requireCancelledAfter(hold.Context(), t, holdLimit)
		}
	})
}

// slowLocker takes a while for a single attempt, during which a multi-lock keeps its other members.
type slowLocker struct{ redlatch.Locker }

func (l slowLocker) TryLock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	time.Sleep(holdLimit / 2)
	return l.Locker.TryLock(ctx, opts...)
}

func TestMaxHoldOfAMultiLockCountsFromItsLastMember(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client := redlatchtest.New(t).Client()
		hold := fixture.Take(t, multilock.New(rlock.New(client, "job:1"), slowLocker{rlock.New(client, "job:2")}), limited)
		requireCancelledAfter(hold.Context(), t, holdLimit)
	})
}

func TestMaxHoldOfARedLockCountsWhenNoMajorityIsLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var members []redlatch.Locker
		for _, limit := range []time.Duration{time.Second, holdLimit, time.Hour} {
			members = append(members, rlock.New(redlatchtest.New(t).Open(config.Config{MaxHold: limit}), "job"))
		}
		requireCancelledAfter(fixture.Take(t, multilock.NewRed(members...)).Context(), t, holdLimit)
	})
}

func TestErrorOfWorkThatMaxHoldHasStoppedMatchesErrLost(t *testing.T) {
	t.Parallel()
	ownError := errors.New("rpc error: code = Canceled")
	eachLimitedLock(t, false, func(t *testing.T, l limitedLock) {
		other := rlock.New(l.server.Client(), "stock")
		for _, c := range []struct {
			work func(context.Context) error
			want error
		}{
			{untilDone, context.Canceled},
			{worksFor(2 * holdLimit), context.Canceled},
			{func(ctx context.Context) error { <-ctx.Done(); return ownError }, ownError},
			{func(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }, redlatch.ErrLost},
			{func(ctx context.Context) error { <-ctx.Done(); return redlatch.Run(ctx, other, nothing) }, context.Canceled},
			{func(ctx context.Context) error {
				return redlatch.Run(ctx, other, untilDone, redlatch.WithMaxHold(time.Hour))
			}, context.Canceled},
		} {
			err := redlatch.Run(t.Context(), l, c.work, limited)
			require.ErrorIs(t, err, redlatch.ErrLost)
			require.ErrorIs(t, err, c.want)
			require.NotErrorIs(t, err, redlatch.ErrNotStarted)
			require.Equal(t, 1, strings.Count(err.Error(), "WithMaxHold"), err.Error())
		}
	})
}

func TestMaxHoldChangesNoResultThatItDidNotCause(t *testing.T) {
	t.Parallel()
	eachLimitedLock(t, false, func(t *testing.T, l limitedLock) {
		require.NoError(t, redlatch.Run(t.Context(), l, func(ctx context.Context) error { <-ctx.Done(); return nil }, limited))
		require.Same(t, errOutOfStock, redlatch.Run(t.Context(), l, func(ctx context.Context) error {
			require.NoError(t, ctx.Err())
			time.Sleep(2 * holdLimit)
			return errOutOfStock
		}, limited))

		far := redlatchtest.New(t)
		defer far.Up()
		other := rlock.New(far.Client(), "stock")
		err := redlatch.Do(t.Context(), l, func(ctx context.Context) error {
			return redlatch.Do(ctx, other, func(ctx context.Context) error { <-ctx.Done(); far.Down(); return nil })
		}, limited)
		require.ErrorIs(t, err, redlatch.ErrUnreleased)
		require.NotErrorIs(t, err, redlatch.ErrLost)
	})
}

func TestExtendPutsOffTheCancellationAndAddsNoRenewals(t *testing.T) {
	t.Parallel()
	eachLimitedLock(t, false, func(t *testing.T, l limitedLock) {
		hold := fixture.Take(t, l, limited)
		ctx := hold.Context()
		require.NoError(t, hold.Extend(ctx, 2*time.Minute))
		require.NoError(t, worksFor(time.Minute)(ctx))
		fixture.Release(t, fixture.Take(t, l.rival, redlatch.WithWait(time.Minute+2*time.Second)))
		require.ErrorIs(t, context.Cause(ctx), redlatch.ErrLost)
	})
}

func TestNestedExtendPutsOffTheOuterLimitOnlyWhileItIsHeld(t *testing.T) {
	t.Parallel()
	eachLimitedLock(t, true, func(t *testing.T, l limitedLock) {
		outer := fixture.Take(t, l, limited)
		inner := fixture.TakeAs(t, outer.Context(), l)
		require.NoError(t, inner.Extend(t.Context(), time.Hour))
		require.NoError(t, worksFor(time.Minute)(inner.Context()))
		fixture.Release(t, inner, outer)

		outer = fixture.Take(t, l, limited)
		inner = fixture.TakeAs(t, outer.Context(), l)
		require.NoError(t, inner.Extend(t.Context(), time.Hour))
		fixture.Release(t, inner)
		requireCancelledAfter(outer.Context(), t, holdLimit)
	})
}

func TestLoopOfReentriesDoesNotOutlastMaxHold(t *testing.T) {
	t.Parallel()
	eachLimitedLock(t, true, func(t *testing.T, l limitedLock) {
		byDefault := l.with(config.Config{MaxHold: holdLimit})
		for lock, opts := range map[redlatch.Locker][]redlatch.AcquireOption{l.Locker: {limited}, byDefault: nil} {
			hold, end := fixture.Take(t, lock, opts...), time.Now().Add(holdLimit+2*lastLease)
			if lock == byDefault { // re-entries keep an extended lease by rules of their own
				require.NoError(t, hold.Extend(t.Context(), lastLease))
			}
			time.Sleep(holdLimit)
			require.NoError(t, redlatch.Run(context.WithoutCancel(hold.Context()), lock, worksFor(time.Second)), "a clean-up can re-enter")
			for time.Now().Before(end) && time.Until(hold.ValidUntil()) > 2*time.Second {
				require.NoError(t, redlatch.Run(context.WithoutCancel(hold.Context()), lock, worksFor(time.Second)))
			}
			time.Sleep(time.Until(end.Add(-lastLease)))
			fixture.IsFree(t, l.rival)
			require.WithinDuration(t, end.Add(-lastLease), time.Now(), time.Second)
		}
	})
}

func TestMaxHoldOfAReentryCancelsAndEndsOnlyThatReentry(t *testing.T) {
	t.Parallel()
	eachLimitedLock(t, true, func(t *testing.T, l limitedLock) {
		outer := fixture.Take(t, l)
		inner := fixture.TakeAs(t, outer.Context(), l, limited)
		requireCancelledAfter(inner.Context(), t, holdLimit)
		time.Sleep(lastLease - time.Second)
		require.NoError(t, inner.Err())
		if !l.shared { // a reader keeps no sibling out
			time.Sleep(2 * time.Second)
			require.ErrorIs(t, inner.Err(), redlatch.ErrLost)
			require.ErrorContains(t, inner.Err(), "WithMaxHold")
		}
		require.NoError(t, outer.Context().Err())
	})
}

func TestLimitedReentryOutlastsALongerLimitInsideIt(t *testing.T) {
	t.Parallel()
	eachLimitedLock(t, true, func(t *testing.T, l limitedLock) {
		require.NoError(t, redlatch.Run(fixture.Take(t, l).Context(), l, func(ctx context.Context) error {
			return redlatch.Run(context.WithoutCancel(ctx), l, worksFor(2*lastLease), redlatch.WithMaxHold(time.Hour))
		}, limited))
	})
}

func TestMaxHoldOfTheClientSparesReentriesUnderALongerHold(t *testing.T) {
	t.Parallel()
	eachLimitedLock(t, true, func(t *testing.T, l limitedLock) {
		lock := l.with(config.Config{MaxHold: holdLimit})
		for _, longer := range []redlatch.AcquireOption{redlatch.WithMaxHold(time.Hour), redlatch.WithLease(time.Hour)} {
			require.NoError(t, redlatch.Run(t.Context(), lock, func(ctx context.Context) error {
				return redlatch.Run(ctx, lock, worksFor(2*lastLease))
			}, longer))
		}
	})
}
