package semaphore_test

import (
	"context"
	"encoding/hex"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

func TestNoMoreHoldsThanPermits(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, other := expirable(r, 3)
		one, two := r.Take(own), r.Take(other.Permits(2))
		r.IsHeld(own)
		_, err := own.TryLock(one.Context())
		require.ErrorIs(r, err, redlatch.ErrNotAcquired, "a permit is not re-entrant")
		requireState(r, 0, 3)
		require.Equal(r, 3, must(own.TotalPermits(r.Context()))(r))
		require.Len(r, semaphore.IDs(two), 2)
		listed := r.Client.Holds()
		require.Equal(r, []redlatch.HoldInfo{{
			LockKind: "permits", Name: name, Owner: one.Owner(), Since: listed[0].Since, ValidUntil: one.ValidUntil(),
		}}, listed)
		r.Release(one, two)
		require.ErrorIs(r, one.Unlock(r.Context()), redlatch.ErrNotHeld)
		require.ErrorIs(r, context.Cause(one.Context()), redlatch.ErrNotHeld)
		requireState(r, 3, 0)
		require.Equal(r, redlatch.Stats{}, r.Client.Stats())
	})
}

func TestPermitIsRenewedAndComesBackAfterACrash(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, other := expirable(r, 1)
		hold, waiter := r.Take(own), r.Start(other)
		time.Sleep(5 * time.Minute)
		require.NoError(r, hold.Err())
		waiter.Waits()
		r.Relay.Down()
		crashed := time.Now()
		<-hold.Lost()
		lost := time.Now()
		require.ErrorContains(r, hold.Err(), "could not be renewed")
		<-waiter.Done
		require.NoError(r, waiter.Err)
		require.GreaterOrEqual(r, time.Since(lost), 3*time.Second, "the margin for the clock of a JVM")
		require.LessOrEqual(r, time.Since(crashed), config.DefaultLockWatchdogTimeout+2*ms)
	})
}

// After the pause, the watchdog finds a hold whose renewal is due and whose validity is over.
func TestPermitsAreRenewedAfterAPauseHasEndedAnEarlierHold(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, _ := expirable(r, 2)
		earlier := r.Take(own)
		ref.SessionOf(r.Client).Clock.SetTotalSuspendedTime(time.Minute)
		r.IsLost(earlier, redlatch.ErrLost)
		later := r.Take(own)
		time.Sleep(2 * config.DefaultLockWatchdogTimeout)
		require.NoError(r, later.Err())
		r.Release(later)
	})
}

func TestContextEndsAMarginBeforeTheLease(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, _ := expirable(r, 9)
		for _, c := range []struct {
			s      *semaphore.Expirable
			option redlatch.AcquireOption
			lasts  time.Duration
		}{
			{own, redlatch.WithLease(10 * time.Second), 8898 * ms},
			{semaphore.NewExpirable(r.Client, name, semaphore.ClockMargin(4*time.Second)), redlatch.WithLease(10 * time.Second), 5898 * ms},
		} {
			began := time.Now()
			hold := r.Take(c.s, c.option)
			<-hold.Context().Done()
			about(r, c.lasts, time.Since(began))
			require.ErrorIs(r, hold.Unlock(r.Context()), redlatch.ErrLost)
			requireState(r, 9, 0)
		}
	})
}

// Java ends permits by its own clock, so neither the server's clock nor the client's alone will do.
func TestLeaseBeginsByTheLaterClockAndEndsByTheEarlierOne(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, other := expirable(r, 1)
		for skew, ends := range map[time.Duration]time.Duration{time.Hour: time.Hour + time.Minute, -time.Hour: time.Minute} {
			ref.SessionOf(r.Client).WallClockNow = func() time.Time { return time.Now().Add(skew) }
			hold := r.Take(own, redlatch.WithLease(time.Minute))
			about(r, ends, must(other.RemainingLease(r.Context(), semaphore.IDs(hold)[0]))(r))
			r.Release(hold)
			hold = r.Take(other, redlatch.WithLease(time.Minute))
			r.IsHeld(own)
			r.Release(hold)
		}
		r.Take(other, redlatch.WithLease(ms*100))
		time.Sleep(time.Second)
		ref.SessionOf(r.Client).WallClockNow = func() time.Time { return time.Now().Add(-time.Hour) }
		r.IsHeld(own) // a JVM with that clock would still work under it
	})
}

func TestHoldEndsWhenItsPermitIsGone(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, other := expirable(r, 3)
		hold, beside := r.Take(own.Permits(2)), r.Take(own)
		require.NoError(r, other.ReleaseIDs(r.Context(), semaphore.IDs(hold)[1]))
		r.RequireLost(hold, "does not have the permit")
		require.ErrorIs(r, hold.Unlock(r.Context()), redlatch.ErrLost)
		require.NoError(r, beside.Err())
		requireState(r, 2, 1)
		r.Server.Do(r, "DEL", name) // as an eviction does
		r.RequireLost(beside, "does not have the permit")
		require.True(r, must(other.TrySetPermits(r.Context(), 3))(r))
		requireState(r, 2, 1)
	})
}

func TestUnlockSaysThatThePermitWasGone(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, other := expirable(r, 1)
		hold := r.Take(own)
		require.NoError(r, other.ReleaseIDs(r.Context(), semaphore.IDs(hold)...))
		next := r.Take(other)
		require.ErrorIs(r, hold.Unlock(r.Context()), redlatch.ErrLost)
		requireState(r, 0, 1)
		r.Release(next)
	})
}

func TestUnlockSaysThatOneOfSeveralPermitsWasGone(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, other := expirable(r, 3)
		hold := r.Take(own.Permits(3))
		require.NoError(r, other.ReleaseIDs(r.Context(), semaphore.IDs(hold)[1]))
		require.NoError(r, hold.Err(), "only the release can find the loss")
		require.ErrorIs(r, hold.Unlock(r.Context()), redlatch.ErrLost)
		requireState(r, 3, 0)
	})
}

func TestPermitsByTheirIDs(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, other := expirable(r, 3)
		hold := r.Take(own.Permits(3))
		ids := semaphore.IDs(hold)
		must(hold.Detach(r.Context(), time.Minute))(r)
		about(r, time.Minute, must(other.RemainingLease(r.Context(), ids[0]))(r))
		require.NoError(r, other.UpdateLease(r.Context(), ids[0], semaphore.Never))
		require.Equal(r, "922337203685477", r.Server.Do(r, "ZSCORE", permitsKey, string(must(hex.DecodeString(ids[0]))(r))).Text())
		require.Equal(r, semaphore.Never, must(other.RemainingLease(r.Context(), ids[0]))(r))
		waiter := r.Start(own)
		awaitWaiters(r, r.Client, 1)
		require.NoError(r, other.UpdateLease(r.Context(), ids[1], time.Second))
		waiter.Succeeds()
		require.Less(r, waiter.Took, 2*time.Second, "a shorter lease wakes the waiters")
		require.ErrorIs(r, other.ReleaseIDs(r.Context(), ids...), redlatch.ErrNotHeld)
		require.ErrorIs(r, other.UpdateLease(r.Context(), ids[1], time.Hour), redlatch.ErrNotHeld)
		_, err := other.RemainingLease(r.Context(), ids[1])
		require.ErrorIs(r, err, redlatch.ErrNotHeld)
		requireState(r, 0, 3)
		require.NoError(r, other.ReleaseIDs(r.Context(), ids[0], ids[2]))
		requireState(r, 2, 1)
	})
}

func TestTotalChangesWhilePermitsAreHeld(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, other := expirable(r, 3)
		hold := r.Take(own.Permits(3))
		require.NoError(r, other.SetPermits(r.Context(), 1))
		requireState(r, -2, 3)
		waiter := r.Start(own)
		awaitWaiters(r, r.Client, 1)
		require.NoError(r, other.AddPermits(r.Context(), 3))
		r.Release(waiter.Succeeds(), hold)
		requireState(r, 4, 0)
		r.Take(own)
		require.True(r, must(other.Expire(r.Context(), time.Hour))(r))
		about(r, time.Hour, r.Server.TTL(r, permitsKey))
		require.True(r, must(other.Expire(r.Context(), semaphore.Never))(r))
		require.Equal(r, semaphore.Never, must(other.RemainingTTL(r.Context()))(r))
		require.True(r, must(other.Delete(r.Context()))(r))
		r.RequireNothingLeft()
	})
}

func TestExtendSetsTheLease(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, other := expirable(r, 2)
		fixed, watched := r.Take(own, redlatch.WithLease(time.Hour)), r.Take(own)
		require.NoError(r, fixed.Extend(r.Context(), time.Second))
		require.NoError(r, watched.Extend(r.Context(), time.Second))
		r.RequireLost(fixed, "its lease expired")
		require.ErrorIs(r, fixed.Extend(r.Context(), time.Hour), redlatch.ErrLost)
		time.Sleep(time.Minute)
		lease := size.Of(5*time.Minute, time.Hour)
		require.NoError(r, watched.Extend(r.Context(), lease))
		time.Sleep(time.Minute)
		about(r, lease-time.Minute, must(other.RemainingLease(r.Context(), semaphore.IDs(watched)[0]))(r))
		time.Sleep(2 * lease)
		r.Release(watched)
	})
}

func TestDrainLetsWorkUnderAPermitFinish(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, _ := expirable(r, 2)
		hold, waiter := r.Take(own), r.Start(own.Permits(2))
		awaitWaiters(r, r.Client, 1)
		drain := fixture.Go(r, func() error { return r.Client.Drain(r.Context()) })
		require.ErrorIs(r, waiter.Fails(), redlatch.ErrClosed)
		_, err := own.TryLock(r.Context())
		require.ErrorIs(r, err, redlatch.ErrClosed)
		lock := r.TakeAs(hold.Context(), rlock.New(r.Client, "file"))
		r.Release(r.TakeAs(lock.Context(), own), lock)
		time.Sleep(time.Minute)
		drain.Waits()
		r.Release(hold)
		drain.Succeeds()
		requireState(r, 2, 0)
	})
}

func TestCloseEndsPermits(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, _ := expirable(r, 1)
		hold := r.Take(own)
		require.NoError(r, r.Client.Close())
		r.IsLost(hold, redlatch.ErrClosed)
		require.ErrorIs(r, hold.Unlock(r.Context()), redlatch.ErrClosed)
		requireState(r, 0, 1)
	})
}

func TestEventsOfPermits(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		seen := make(fixture.Events, 100)
		_, other := expirable(r, 1)
		own := semaphore.NewExpirable(fixture.Observed(r, r.Server.URL(), seen, func(c *config.Config) { c.LongHold = time.Second }), name)
		first, waiter := r.Take(other), r.Start(own)
		seen.Await(r, redlatch.EventWaiting, name)
		time.Sleep(time.Second)
		r.Release(first)
		acquired := seen.Await(r, redlatch.EventAcquired, name)
		require.Equal(r, []any{"permits", waiter.Succeeds().Owner()}, []any{acquired.LockKind, acquired.Owner})
		about(r, time.Second, acquired.Took)
		seen.Await(r, redlatch.EventRenewed, name)
		seen.Await(r, redlatch.EventHeldLong, name)
		r.Release(waiter.Hold)
		require.Equal(r, "ok", seen.Await(r, redlatch.EventReleased, name).Result())
		r.Take(own, redlatch.WithLease(time.Second))
		require.Equal(r, time.Second, seen.Await(r, redlatch.EventLost, name).Lease)
		require.NoError(r, own.AddPermits(r.Context(), 1))
		seen.Await(r, redlatch.EventCounted, name)
	})
}

func TestPermitsAreRenewedInBatches(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		const semaphores, each = 3, 40
		var holds []*redlatch.Hold
		for i := range semaphores {
			s := semaphore.NewExpirable(r.Client, name+strconv.Itoa(i))
			require.NoError(r, s.SetPermits(r.Context(), each))
			for range each {
				holds = append(holds, r.Take(s))
				time.Sleep(ms)
			}
		}
		scripts := countScripts(r, "permits_renew")
		time.Sleep(65 * time.Second)
		require.Equal(r, 6*semaphores, scripts())
		r.Release(holds...)
	})
}
