package edges_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// evenRed is a RedLock with an even number of members, each on a server of its own.
type evenRed struct {
	*testing.T
	lock            *multilock.Lock
	servers         []*redlatchtest.Server
	members, rivals []redlatch.Locker
	// spare has the indexes of as many members as the lock can do without. decisive is one more.
	spare    []int
	decisive int
}

// eachEvenRed runs a test with two and with four members, and with either half as the one that
// fails.
func eachEvenRed(t *testing.T, test func(r *evenRed)) {
	t.Helper()
	t.Parallel()
	for _, half := range [][]int{{0}, {1}, {0, 1}, {3, 2}} {
		virtually(t, fmt.Sprint(half), func(t *testing.T) {
			r := &evenRed{T: t, spare: half[1:], decisive: half[0]}
			for range 2 * len(half) {
				server := redlatchtest.New(t)
				r.servers = append(r.servers, server)
				r.members = append(r.members, rlock.New(server.Client(), name))
				r.rivals = append(r.rivals, rlock.New(server.Client(), name))
			}
			r.lock = multilock.NewRed(r.members...)
			test(r)
		})
	}
}

// steal gives members to a rival, so that their holder can't take them again.
func (r *evenRed) steal(indexes ...int) {
	for _, i := range indexes {
		r.servers[i].Lose(name)
		fixture.Take(r, r.rivals[i], longLease)
	}
}

func (r *evenRed) shutDown(indexes ...int) {
	for _, i := range indexes {
		r.servers[i].Down()
		r.Cleanup(r.servers[i].Up)
	}
}

func TestHalfOfTheMembersGrantNoRedLock(t *testing.T) {
	eachEvenRed(t, func(r *evenRed) {
		r.steal(r.spare...)
		decisive := fixture.Take(r, r.rivals[r.decisive])
		fixture.IsHeld(r, r.lock)
		_, err := r.lock.Lock(r.Context(), redlatch.WithWait(5*time.Second))
		require.ErrorIs(r, err, redlatch.ErrNotAcquired)
		waiter := fixture.Start(r, r.lock)
		waiter.Waits()
		fixture.Release(r, decisive)
		fixture.Release(r, waiter.Succeeds())
	})
}

func TestHalfOfTheServersGrantNoRedLock(t *testing.T) {
	eachEvenRed(t, func(r *evenRed) {
		r.shutDown(r.spare...)
		fixture.IsFree(r, r.lock)
		r.shutDown(r.decisive)
		_, err := r.lock.TryLock(r.Context())
		require.ErrorIs(r, err, redlatch.ErrUnavailable)
		require.NotErrorIs(r, err, redlatch.ErrNotAcquired)
	})
}

func TestRedLockIsLostWithHalfOfItsMembers(t *testing.T) {
	eachEvenRed(t, func(r *evenRed) {
		hold := fixture.Take(r, r.lock)
		isHeld := func() bool {
			held, err := r.lock.IsHeldBy(r.Context(), hold.Owner())
			require.NoError(r, err)
			return held
		}
		r.steal(r.spare...)
		time.Sleep(config.DefaultLockWatchdogTimeout / 2)
		require.NoError(r, hold.Err())
		require.True(r, isHeld())
		r.steal(r.decisive)
		require.False(r, isHeld())
		time.Sleep(config.DefaultLockWatchdogTimeout / 2)
		require.ErrorIs(r, hold.Err(), redlatch.ErrLost)
	})
}

func TestCallsOfAHoldNoticeThatHalfOfItsMembersAreGone(t *testing.T) {
	t.Parallel()
	for op, call := range map[string]func(context.Context, *redlatch.Hold) error{
		"Extend": func(ctx context.Context, h *redlatch.Hold) error { return h.Extend(ctx, 2*time.Hour) },
		"Unlock": func(ctx context.Context, h *redlatch.Hold) error { return h.Unlock(ctx) },
	} {
		t.Run(op+" with a majority", func(t *testing.T) {
			eachEvenRed(t, func(r *evenRed) {
				hold := fixture.Take(r, r.lock, longLease)
				r.steal(r.spare...)
				require.NoError(r, call(r.Context(), hold))
			})
		})
		t.Run(op+" with half", func(t *testing.T) {
			eachEvenRed(t, func(r *evenRed) {
				hold := fixture.Take(r, r.lock, longLease)
				r.steal(r.spare...)
				r.steal(r.decisive)
				require.ErrorIs(r, call(r.Context(), hold), redlatch.ErrLost)
			})
		})
	}
}

func TestRenewalsAtHalfOfTheServersDoNotExtendTheValidity(t *testing.T) {
	eachEvenRed(t, func(r *evenRed) {
		hold := fixture.Take(r, r.lock)
		r.shutDown(r.spare...)
		first := hold.ValidUntil()
		time.Sleep(config.DefaultLockWatchdogTimeout / 2)
		second := hold.ValidUntil()
		require.Greater(r, second.Sub(first), 5*time.Second)
		r.shutDown(r.decisive)
		time.Sleep(config.DefaultLockWatchdogTimeout / 2)
		require.WithinDuration(r, second, hold.ValidUntil(), time.Second)
	})
}

// Two calls with one context share the owner of that context only for the members that it holds.
func TestContextWithHalfOfTheMembersDoesNotEnterARedLock(t *testing.T) {
	eachEvenRed(t, func(r *evenRed) {
		ctx := r.Context()
		for _, i := range append([]int{r.decisive}, r.spare...) {
			ctx = fixture.TakeAs(r, ctx, r.members[i]).Context()
		}
		first := fixture.TakeAs(r, ctx, r.lock)
		_, err := r.lock.TryLock(ctx)
		require.ErrorIs(r, err, redlatch.ErrNotAcquired)
		fixture.Release(r, first)
	})
}

// Each caller is near to one half of the servers, and gets these first.
func TestCallersThatSplitTheMembersEvenlyTakeTurns(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		var members [2][]redlatch.Locker
		for i := range 4 {
			server := redistest.Start(t)
			far := redistest.NewRelay(t, server)
			far.RoundTrip(20 * time.Millisecond)
			near := i / 2
			members[near] = append(members[near], rlock.New(open(t, server.URL()), name))
			members[1-near] = append(members[1-near], rlock.New(open(t, far.URL()), name))
		}
		var inside atomic.Int32
		var callers sync.WaitGroup
		for _, own := range members {
			callers.Go(func() {
				assert.NoError(t, redlatch.Run(t.Context(), multilock.NewRed(own...), func(context.Context) error {
					assert.EqualValues(t, 1, inside.Add(1))
					time.Sleep(time.Second)
					inside.Add(-1)
					return nil
				}, redlatch.WithWait(time.Minute)))
			})
		}
		callers.Wait()
	})
}
