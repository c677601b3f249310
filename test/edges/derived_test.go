package edges_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// A slice with room to spare is where two derived values would overwrite each other, so the base
// has each depth up to four.
func TestLocksWithOptionsLeaveTheirBaseAndSiblingsAlone(t *testing.T) {
	t.Parallel()
	eachKind(t, "", func(t *testing.T, newLock fixture.MakeLock) {
		base := newLock(redlatchtest.New(t).Client(), name)
		for range 4 {
			base = redlatch.With(base, redlatch.WithLease(time.Hour))
			short, long := redlatch.With(base, redlatch.WithLease(time.Minute)), redlatch.With(base, redlatch.WithLease(2*time.Hour))
			for _, c := range []struct {
				lock  redlatch.Locker
				lease time.Duration
			}{{short, time.Minute}, {long, 2 * time.Hour}, {base, time.Hour}, {short, time.Minute}} {
				hold := fixture.Take(t, c.lock)
				require.InEpsilon(t, c.lease, time.Until(hold.ValidUntil()), 0.2)
				fixture.Release(t, hold)
			}
		}
	})
}

func TestCallsDoNotWriteBehindTheirCallersOptions(t *testing.T) {
	t.Parallel()
	eachKind(t, "", func(t *testing.T, newLock fixture.MakeLock) {
		plain := newLock(redlatchtest.New(t).Client(), name)
		opts := append(make([]redlatch.AcquireOption, 0, 8), longLease)
		noWork := func(context.Context) error { return nil }
		for _, lock := range []redlatch.Locker{plain, redlatch.With(plain, opts...)} {
			fixture.Release(t, fixture.Take(t, lock, opts...))
			hold, err := lock.TryLock(t.Context(), opts...)
			require.NoError(t, err)
			fixture.Release(t, hold)
			require.NoError(t, redlatch.Run(t.Context(), lock, noWork, opts...))
			require.NoError(t, redlatch.Do(t.Context(), lock, noWork, opts...))
			require.Nil(t, opts[:2][1])
		}
	})
}

func TestLocksFromOneSliceKeepTheirOwnMembers(t *testing.T) {
	t.Parallel()
	for kind, create := range map[string]func(...redlatch.Locker) *multilock.Lock{"all": multilock.New, "red": multilock.NewRed} {
		virtually(t, kind, func(t *testing.T) {
			server := redlatchtest.New(t)
			client := server.Client()
			z, a, b := rlock.New(client, "z"), rlock.New(client, "a"), rlock.New(client, "b")
			members := []redlatch.Locker{z, a}
			first := create(members...)
			members[1] = b
			second := create(members...)
			for lock, keys := range map[*multilock.Lock][]string{first: {"a", "z"}, second: {"b", "z"}} {
				hold := fixture.Take(t, lock)
				require.ElementsMatch(t, keys, fixture.Locks(server.Keys()))
				fixture.Release(t, hold)
			}
			require.Same(t, z, members[0], "the lock has sorted its caller's slice")
		})
	}
}

func TestGroupedLocksFromOneSliceKeepTheirOwnValues(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		client := redlatchtest.New(t).Client()
		values := []string{"z", "a"}
		first := grouped.New(client, name, values...)
		require.Equal(t, []string{"z", "a"}, values)
		values[0], values[1] = "y", "b"
		fixture.Take(t, first)
		fixture.IsFree(t, grouped.New(client, name, values...))
		fixture.IsHeld(t, grouped.New(client, name, "a"))
	})
}

func TestNumbersOfPermitsLeaveTheirSemaphoreAndEachOtherAlone(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		pool := semaphore.NewExpirable(redlatchtest.New(t).Client(), name, semaphore.Total(6))
		two, three := pool.Permits(2), pool.Permits(3)
		var all []string
		for i, lock := range []redlatch.Locker{pool, two, three} {
			hold := fixture.Take(t, lock)
			ids := semaphore.IDs(hold)
			require.Len(t, ids, i+1)
			all = append(all, ids...)
			ids[0] = "changed"
			require.NotContains(t, semaphore.IDs(hold), "changed")
		}
		slices.Sort(all)
		require.Len(t, slices.Compact(all), 6)
		fixture.IsHeld(t, pool)
	})
}

func TestHoldsUnderOneOuterHoldEndSeparately(t *testing.T) {
	t.Parallel()
	eachKind(t, "", func(t *testing.T, newLock fixture.MakeLock) {
		server := redlatchtest.New(t)
		client, rival := server.Client(), server.Client()
		outer := fixture.Take(t, rlock.New(client, "outer"))
		released := fixture.TakeAs(t, outer.Context(), newLock(client, "released"))
		kept := fixture.TakeAs(t, outer.Context(), newLock(client, "kept"))
		expired := fixture.TakeAs(t, outer.Context(), newLock(client, "expired"), redlatch.WithLease(time.Second))
		fixture.Release(t, released)
		time.Sleep(config.DefaultLockWatchdogTimeout + time.Second)
		require.ErrorIs(t, expired.Err(), redlatch.ErrLost)
		require.NoError(t, outer.Context().Err())
		require.NoError(t, kept.Context().Err())
		fixture.IsFree(t, newLock(rival, "released"), newLock(rival, "expired"))
		fixture.IsHeld(t, newLock(rival, "kept"))
	})
}

func TestHoldsOfOneMultiLockHaveTheirOwnTokens(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		client := redlatchtest.New(t).Client()
		lock := multilock.New(fencedlock.New(client, "a"), fencedlock.New(client, "b"))
		first := fixture.Take(t, lock)
		before := first.Tokens()["b"]
		clear(first.Tokens())
		require.Positive(t, before)
		fixture.Release(t, first)
		require.Greater(t, fixture.Take(t, lock).Tokens()["b"], before)
		require.Equal(t, before, first.Tokens()["b"])
	})
}
