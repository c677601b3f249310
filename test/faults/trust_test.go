package faults_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// excludes checks for a while that a hold is trusted, and that it keeps others out.
func excludes(r *fixture.Fixture, hold *redlatch.Hold, rival redlatch.Locker, d time.Duration) {
	r.Helper()
	for began := time.Now(); time.Since(began) < d; <-time.After(20 * time.Millisecond) {
		_, err := rival.TryLock(context.Background())
		require.ErrorIs(r, err, redlatch.ErrNotAcquired, "somebody else gets in after %v; the hold says: %v", time.Since(began), hold.Err())
		require.NoError(r, hold.Err(), "lost after %v", time.Since(began))
	}
}

// A read hold in Redis is a field and a key that marks it, and one TTL is for all holds of the
// lock. Whatever other holds its owner releases, and whatever other readers do, a hold lasts as
// long as its own lease.
func TestReadHoldLastsAsLongAsItsOwnLease(t *testing.T) {
	t.Parallel()
	short, long := redlatch.WithLease(600*time.Millisecond), redlatch.WithLease(time.Minute)
	type owner struct {
		*rwlock.Lock
		context.Context
	}
	for name, enter := range map[string]func(r *fixture.Fixture, seen fixture.Events, l owner, others *rwlock.Lock) *redlatch.Hold{
		"AnotherReaderLeaves": func(r *fixture.Fixture, seen fixture.Events, l owner, others *rwlock.Lock) *redlatch.Hold {
			first, hold := r.TakeAs(l, l.Read(), short), r.TakeAs(l, l.Read())
			fixture.AwaitRenewals(r, seen, fixture.Span(400*time.Millisecond)) // the first lease would be over
			other := r.Take(others.Read())
			r.Release(first, other)
			return hold
		},
		"AnotherReaderEnds": func(r *fixture.Fixture, seen fixture.Events, l owner, others *rwlock.Lock) *redlatch.Hold {
			first, hold := r.TakeAs(l, l.Read(), short), r.TakeAs(l, l.Read())
			fixture.AwaitRenewals(r, seen, fixture.Span(400*time.Millisecond))
			r.Take(others.Read(), short)
			r.Release(first)
			return hold
		},
		"ShortEntry": func(r *fixture.Fixture, _ fixture.Events, l owner, _ *rwlock.Lock) *redlatch.Hold {
			hold := r.TakeAs(l, l.Read(), long)
			r.TakeAs(l, l.Read(), short)
			return hold
		},
		"WriteHoldsAreReleased": func(r *fixture.Fixture, _ fixture.Events, l owner, _ *rwlock.Lock) *redlatch.Hold {
			writing, hold := r.TakeAs(l, l.Write()), r.TakeAs(l, l.Read(), long)
			r.Release(r.TakeAs(l, l.Write(), short))
			r.Release(r.TakeAs(l, l.Read(), short), writing)
			return hold
		},
		"WriteHoldsAreReleasedDuringTheEntry": func(r *fixture.Fixture, _ fixture.Events, l owner, _ *rwlock.Lock) *redlatch.Hold {
			writing := r.TakeAs(l, l.Write())
			inner := r.TakeAs(l, l.Write(), short)
			late := make(chan struct{})
			trap := r.Relay.Next(redistest.SendsScript("rwlock_timeout"), redistest.HoldReply(late))
			entry := r.StartAs(l, l.Read(), long)
			trap.AwaitReply(r)
			release := r.StartUnlock(inner)
			r.Until(func() bool { return inner.Err() != nil }, "the release does not begin")
			close(late)
			hold := entry.Succeeds()
			require.NoError(r, release.Ends())
			r.Release(writing)
			return hold
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r, seen := fixture.NewWatched(t, patient, fixture.Watchdog(2*fixture.ShortWatchdog()))
				others := rwlock.New(r.Other, fixture.LockName)
				l := owner{rwlock.New(r.Client, fixture.LockName), redlatch.WithOwner(context.Background(), r.Client.NewOwner())}
				hold := enter(r, seen, l, others)
				excludes(r, hold, others.Write(), fixture.Span(time.Second))
				r.Release(hold)
				r.Release(r.Take(others.Write()))
			})
		})
	}
}

// An entry on the write side adds its lease to what is left, and ends with its own lease.
func TestShortEntryDoesNotEndTheWriteHoldAroundIt(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, patient)
		l := rwlock.New(r.Client, fixture.LockName).Write()
		outer := r.Take(l, redlatch.WithLease(time.Minute))
		short := fixture.Span(500 * time.Millisecond)
		inner := r.TakeAs(outer.Context(), l, redlatch.WithLease(short))
		excludes(r, outer, rwlock.New(r.Other, fixture.LockName).Read(), short*3/2)
		r.RequireTrustWithinTTL(outer)
		require.ErrorIs(t, inner.Unlock(t.Context()), redlatch.ErrLost)
		r.Release(outer)
	})
}

// A reader that gives up most of its lease lets the writers in when the rest is over.
func TestShortenedReadHoldKeepsWritersOutForItsNewLeaseOnly(t *testing.T) {
	t.Parallel()
	const short = 600 * time.Millisecond
	for name, read := range map[string]func(r *fixture.Fixture, l redlatch.Locker) *redlatch.Hold{
		"Extend": func(r *fixture.Fixture, l redlatch.Locker) *redlatch.Hold {
			hold := r.Take(l, redlatch.WithLease(time.Hour))
			require.NoError(r, hold.Extend(context.Background(), short))
			return hold
		},
		"MultiLock": func(r *fixture.Fixture, l redlatch.Locker) *redlatch.Hold {
			return r.Take(multilock.New(l, rlock.New(r.Client, "order:1002")), redlatch.WithLease(short))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r := fixture.New(t, patient)
				reader := read(r, rwlock.New(r.Client, fixture.LockName).Read())
				began := time.Now()
				writer := r.Take(rwlock.New(r.Other, fixture.LockName).Write())
				require.ErrorIs(t, reader.Err(), redlatch.ErrLost)
				require.Less(t, time.Since(began), short+fixture.Span(time.Second))
				r.Release(writer)
			})
		})
	}
}

// Plain, fair and fenced locks of one name are one key in Redis. An owner's holds of it are counted
// together.
func TestOwnerEntersItsLockAgainAsOneOfAnotherKind(t *testing.T) {
	t.Parallel()
	r := fixture.New(t, patient)
	kinds := map[string]redlatch.Locker{
		"plain": r.Lock(), "fair": fairlock.New(r.Client, fixture.LockName), "fenced": fencedlock.New(r.Client, fixture.LockName),
	}
	for first, outside := range kinds {
		for second, inside := range kinds {
			for _, outerFirst := range []bool{false, true} {
				outer := r.Take(outside)
				inner := r.TakeAs(outer.Context(), inside)
				require.Equal(t, "2", r.Count(outer.Owner()), "%s in %s", second, first)
				if outerFirst {
					outer, inner = inner, outer
				}
				r.Release(inner)
				require.Equal(t, "1", r.Count(outer.Owner()), "%s in %s", second, first)
				require.NoError(t, outer.Err())
				r.IsHeld(r.OtherLock())
				r.Release(outer)
				r.IsFree(r.OtherLock())
			}
		}
	}
}
