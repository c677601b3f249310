package life_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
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
)

const chosenLease = 10 * time.Minute

// leasedLock is an exclusive lock whose TTL a test watches.
type leasedLock struct {
	redlatch.Locker
	t            *testing.T
	server       *redlatchtest.Server
	defaultLease time.Duration // the lease of a call without options
	remaining    func(context.Context) (time.Duration, error)
}

// eachExclusiveLock runs a test for each exclusive kind, with and without a Config.MaxHold.
func eachExclusiveLock(t *testing.T, test func(t *testing.T, l leasedLock)) {
	kinds := fixture.EveryKind()
	kinds["multi"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return multilock.New(rlock.New(c, name), rlock.New(c, "second"))
	}
	defaultLeases := map[time.Duration]time.Duration{0: 30 * time.Second, 20 * time.Second: 20 * time.Second, time.Hour: 30 * time.Second}
	for _, kind := range []string{"plain", "fair", "fenced", "write", "multi"} {
		for maxHold, defaultLease := range defaultLeases {
			t.Run(fmt.Sprint(kind, "/", maxHold), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					server := redlatchtest.New(t)
					c := server.Open(config.Config{MaxHold: maxHold})
					l := leasedLock{kinds[kind](c, "job"), t, server, defaultLease, rlock.New(c, "job").RemainingTTL}
					if kind == "write" {
						l.remaining = rwlock.New(c, "job").Write().RemainingTTL
					}
					test(t, l)
				})
			})
		}
	}
}

func (l leasedLock) ttl() time.Duration {
	l.t.Helper()
	ttl, err := l.remaining(l.t.Context())
	require.NoError(l.t, err)
	return ttl
}

// reenter enters the lock under outer, and leaves it at once.
func (l leasedLock) reenter(outer *redlatch.Hold, opts ...redlatch.AcquireOption) {
	l.t.Helper()
	fixture.Release(l.t, fixture.TakeAs(l.t, outer.Context(), l.Locker, opts...))
}

// requireLeft checks the TTL, and the hold's validity, which is shorter by the margin for drift.
func (l leasedLock) requireLeft(hold *redlatch.Hold, want time.Duration) {
	l.t.Helper()
	require.InDelta(l.t, want.Seconds(), l.ttl().Seconds(), 0.01)
	require.InEpsilon(l.t, want.Seconds(), time.Until(hold.ValidUntil()).Seconds(), 0.02)
}

func TestReentriesKeepTheEndOfAFixedLease(t *testing.T) {
	t.Parallel()
	eachExclusiveLock(t, func(t *testing.T, l leasedLock) {
		outer := fixture.Take(t, l, redlatch.WithLease(chosenLease))
		for left := chosenLease; left > 0; left -= time.Minute {
			inner := fixture.TakeAs(t, outer.Context(), l)
			require.GreaterOrEqual(t, l.ttl(), left)
			l.reenter(inner)
			fixture.Release(t, inner)
			l.requireLeft(outer, left)
			time.Sleep(time.Minute)
		}
		require.ErrorIs(t, outer.Err(), redlatch.ErrLost)
	})
}

func TestReentryKeepsTheLeaseOfExtend(t *testing.T) {
	t.Parallel()
	eachExclusiveLock(t, func(t *testing.T, l leasedLock) {
		for _, first := range []redlatch.AcquireOption{
			redlatch.WithLease(time.Second), redlatch.WithLease(time.Hour), redlatch.WithMaxHold(time.Second), redlatch.WithWait(0),
		} {
			outer := fixture.Take(t, l, first)
			require.NoError(t, outer.Extend(t.Context(), chosenLease))
			time.Sleep(time.Minute)
			l.reenter(outer)
			l.requireLeft(outer, chosenLease-time.Minute)
			fixture.Release(t, outer)
		}
	})
}

func TestReentryKeepsTheLeaseOfAResumedTicket(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		lock := rlock.New(redlatchtest.New(t).Client(), "job")
		ticket, err := fixture.Take(t, lock).Detach(t.Context(), time.Minute)
		require.NoError(t, err)
		outer, err := lock.Resume(t.Context(), ticket, redlatch.WithLease(chosenLease))
		require.NoError(t, err)
		l := leasedLock{Locker: lock, t: t, remaining: lock.RemainingTTL}
		l.reenter(outer)
		l.requireLeft(outer, chosenLease)
	})
}

// The release of the second lease starts it anew.
func TestReentryKeepsTheEndThatASecondLeaseHasSet(t *testing.T) {
	t.Parallel()
	eachExclusiveLock(t, func(t *testing.T, l leasedLock) {
		outer := fixture.Take(t, l, redlatch.WithLease(chosenLease))
		second := fixture.TakeAs(t, outer.Context(), l, redlatch.WithLease(chosenLease))
		time.Sleep(chosenLease / 2)
		fixture.Release(t, second)
		l.reenter(outer)
		l.requireLeft(outer, chosenLease)
	})
}

func TestReentryWithItsOwnLeaseOrLimitKeepsTheLeaseAroundIt(t *testing.T) {
	t.Parallel()
	eachExclusiveLock(t, func(t *testing.T, l leasedLock) {
		for _, own := range []redlatch.AcquireOption{
			redlatch.WithLease(5 * time.Second), redlatch.WithMaxHold(20 * time.Second), redlatch.WithMaxHold(time.Hour),
		} {
			outer := fixture.Take(t, l, redlatch.WithLease(chosenLease))
			time.Sleep(time.Minute)
			l.reenter(outer, own)
			l.requireLeft(outer, chosenLease-time.Minute)
			fixture.Release(t, outer)

			outer = fixture.Take(t, l)
			l.reenter(outer, own)
			require.GreaterOrEqual(t, l.ttl(), l.defaultLease-time.Second)
			fixture.Release(t, outer)
		}
	})
}

func TestReentryThatOutlastsAFixedLeaseIsRenewed(t *testing.T) {
	t.Parallel()
	eachExclusiveLock(t, func(t *testing.T, l leasedLock) {
		outer := fixture.Take(t, l, redlatch.WithLease(chosenLease))
		time.Sleep(chosenLease - 10*time.Second)
		inner := fixture.TakeAs(t, outer.Context(), l)
		time.Sleep(l.defaultLease + 10*time.Second)
		fixture.Release(t, inner)
		l.requireLeft(outer, l.defaultLease)
	})
}

// A holder that has chosen no lease must not block the lock for long if it crashes.
func TestFixedLeaseEndsWithItsHold(t *testing.T) {
	t.Parallel()
	eachExclusiveLock(t, func(t *testing.T, l leasedLock) {
		outer := fixture.Take(t, l, redlatch.WithLease(chosenLease))
		inner := fixture.TakeAs(t, outer.Context(), l)
		fixture.Release(t, outer)
		l.requireLeft(inner, l.defaultLease)
		fixture.Release(t, inner)

		outer = fixture.Take(t, l, redlatch.WithLease(chosenLease))
		l.reenter(outer)
		fixture.After(t, time.Millisecond, func() { _ = outer.Unlock(t.Context()) })
		l.requireLeft(fixture.Take(t, l), l.defaultLease)
	})
}

func TestRandomReentriesAreNeverValidBeyondTheTTL(t *testing.T) {
	t.Parallel()
	eachExclusiveLock(t, func(t *testing.T, l leasedLock) {
		ctx := redlatch.WithThreadID(t.Context(), 7)
		random := rand.New(rand.NewPCG(1, uint64(len(t.Name()))))
		var holds []*redlatch.Hold
		for step := range 300 {
			span := time.Second << random.IntN(9)
			switch action := random.IntN(8); {
			case action < 3 || len(holds) == 0:
				choices := [][]redlatch.AcquireOption{nil, nil, {redlatch.WithLease(span)}, {redlatch.WithMaxHold(span)}}
				holds = append(holds, fixture.TakeAs(t, ctx, l, choices[random.IntN(len(choices))]...))
			case action < 5:
				fixture.Release(t, holds[random.IntN(len(holds))])
			case action == 5:
				require.NoError(t, holds[random.IntN(len(holds))].Extend(ctx, span))
			default:
				time.Sleep(span / 3)
			}
			synctest.Wait()
			holds = slices.DeleteFunc(holds, func(hold *redlatch.Hold) bool { return hold.Err() != nil })
			ttl := l.ttl()
			for _, hold := range holds {
				require.LessOrEqual(t, time.Until(hold.ValidUntil()), ttl, "step %d", step)
			}
		}
	})
}

// The inner release sets the rest of the fixed lease, which must not postpone the renewals.
func TestRenewedHoldUnderAFixedLeaseNoticesItsLossInTime(t *testing.T) {
	t.Parallel()
	eachExclusiveLock(t, func(t *testing.T, l leasedLock) {
		renewed := fixture.TakeAs(t, fixture.Take(t, l, redlatch.WithLease(chosenLease)).Context(), l)
		l.reenter(renewed)
		l.server.Lose("job")
		time.Sleep(l.defaultLease / 2)
		require.ErrorIs(t, renewed.Err(), redlatch.ErrLost)
	})
}

func TestCancelledReentryDoesNotRestartAFixedLease(t *testing.T) {
	t.Parallel()
	eachExclusiveLock(t, func(t *testing.T, l leasedLock) {
		outer := fixture.Take(t, l, redlatch.WithLease(chosenLease))
		l.server.Delay(2 * time.Millisecond)
		for left := chosenLease - time.Minute; left > chosenLease/2; left -= time.Minute {
			time.Sleep(time.Minute - time.Second)
			ctx, cancel := context.WithTimeout(outer.Context(), time.Millisecond)
			_, err := l.Lock(ctx)
			cancel()
			require.ErrorIs(t, err, context.DeadlineExceeded)
			time.Sleep(time.Second)
			require.InDelta(t, left.Seconds(), l.ttl().Seconds(), 1)
			require.NoError(t, outer.Err())
		}
	})
}
