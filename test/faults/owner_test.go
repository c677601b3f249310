package faults_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// A batch under a lock of any kind gives its context to workers, which take another lock with it.
func TestWorkersWithTheContextOfAHoldExcludeEachOtherOnOtherLocks(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, patient)
		for kind, nightly := range fixture.EveryKind() {
			var inside, overlaps atomic.Int32
			batch := r.Take(nightly(r.Client, "nightly:"+kind))
			var workers []*fixture.Call
			for range 10 {
				workers = append(workers, fixture.Go(t, func() error {
					return redlatch.Do(batch.Context(), r.Lock(), func(ctx context.Context) error {
						if inside.Add(1) > 1 {
							overlaps.Add(1)
						}
						<-time.After(2 * time.Millisecond)
						inside.Add(-1)
						return ctx.Err()
					})
				}))
			}
			for _, w := range workers {
				require.NoError(t, w.Ends())
			}
			require.Zero(t, overlaps.Load(), "below a lock of kind %q", kind)
			r.Release(batch)
		}
	})
}

// A hold's context enters again what it holds and what the holds around it hold, and nothing else.
func TestContextOfAHoldEntersAgainWhatIsHeld(t *testing.T) {
	t.Parallel()
	r := fixture.New(t, patient)
	plain, other := r.Lock(), rlock.New(r.Client, "order:1002")
	rw := rwlock.New(r.Client, "order:1003")
	both := multilock.New(plain, rw.Write())
	for name, c := range map[string]struct{ hold, enter []redlatch.Locker }{
		"BothSides":   {[]redlatch.Locker{rw.Write()}, []redlatch.Locker{rw.Write(), rw.Read()}},
		"Members":     {[]redlatch.Locker{both}, []redlatch.Locker{both, plain, rw.Read()}},
		"NestedHolds": {[]redlatch.Locker{plain, rw.Write(), other}, []redlatch.Locker{plain, rw.Write(), other}},
	} {
		ctx := context.Background()
		var holds []*redlatch.Hold
		for _, l := range c.hold {
			hold := r.TakeAs(ctx, l)
			holds, ctx = append(holds, hold), hold.Context()
		}
		for _, l := range c.enter {
			again, err := l.TryLock(ctx)
			require.NoError(t, err, name)
			r.Release(again)
			_, err = l.TryLock(redlatch.WithoutOwner(ctx))
			require.ErrorIs(t, err, redlatch.ErrNotAcquired, name)
		}
		r.Release(holds...)
	}
	r.RequireNothingLeft()
}

// An owner that is given on purpose counts for all names, also around and below holds.
func TestGivenOwnerCountsForAllLocks(t *testing.T) {
	t.Parallel()
	r := fixture.New(t, patient)
	owner := r.Client.NewOwner()
	ctx := redlatch.WithOwner(r.Take(rlock.New(r.Client, "nightly")).Context(), owner)
	for _, l := range []*rlock.Lock{r.Lock(), rlock.New(r.Client, "order:1002")} {
		hold := r.TakeAs(ctx, l)
		again, err := l.TryLock(ctx)
		require.NoError(t, err)
		require.Equal(t, owner, hold.Owner())
		require.Equal(t, owner, again.Owner())
		ctx = hold.Context()
	}
}

// A number can have a tenant in its upper bits, and a task in the lower ones.
func TestOwnersWithNumbersOfTheCallerExcludeEachOther(t *testing.T) {
	t.Parallel()
	r := fixture.New(t, patient)
	for name, kind := range fixture.EveryKind() {
		lock := kind(r.Other, "numbers:"+name)
		hold := r.TakeAs(redlatch.WithThreadID(t.Context(), 2<<40|7), lock)
		_, err := lock.TryLock(redlatch.WithThreadID(t.Context(), 1<<40|7))
		if name != "read" {
			require.ErrorIs(t, err, redlatch.ErrNotAcquired, name)
		}
		held, err := lock.(interface {
			IsHeldBy(ctx context.Context, o redlatch.Owner) (bool, error)
		}).IsHeldBy(t.Context(), hold.Owner())
		require.NoError(t, err)
		require.True(t, held, name)
		r.Release(hold)
	}
}
