package siblings

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rwlock"
)

var forASecond, forAMinute = redlatch.WithLease(time.Second), redlatch.WithLease(time.Minute)

func requireTaken(w world, lock redlatch.Locker) {
	w.Helper()
	_, err := lock.TryLock(bg)
	require.ErrorIs(w, err, redlatch.ErrNotAcquired)
}

func TestFinishedNestedCallNeitherShortensNorRestartsTheOuterLease(t *testing.T) {
	eachExclusive(t, func(w world, lock redlatch.Locker) {
		outer := fixture.Take(w, lock, forAMinute)
		require.NoError(w, inTurn(
			locked(lock, nothing, forASecond),
			locked(lock, nothing, forASecond, redlatch.WithWait(0)),
			locked(lock, nothing, redlatch.WithMaxHold(time.Second)),
		)(outer.Context()))
		time.Sleep(58 * time.Second)
		require.NoError(w, outer.Err())
		requireTaken(w, lock)
		time.Sleep(3 * time.Second)
		require.ErrorIs(w, outer.Err(), redlatch.ErrLost)
	})
}

// The nested hold is never unlocked. The margin of its lease is 52 ms.
func TestNestedHoldEndsAMarginBeforeItsSiblingEnters(t *testing.T) {
	for name, opts := range map[string][]redlatch.AcquireOption{"fixed": {forAMinute}, "renewed": nil} {
		t.Run(name, func(t *testing.T) {
			eachExclusive(t, func(w world, lock redlatch.Locker) {
				outer := fixture.Take(w, lock, opts...)
				inner := fixture.StartAs(w, outer.Context(), lock, redlatch.WithLease(5*time.Second)).Succeeds()
				end := inner.ValidUntil()
				require.InDelta(w, 5, time.Until(end).Seconds(), 0.1)
				sibling := fixture.StartAs(w, outer.Context(), lock)
				<-inner.Context().Done()
				require.WithinDuration(w, end, time.Now(), ms)
				require.ErrorIs(w, context.Cause(inner.Context()), redlatch.ErrLost)
				next := sibling.Succeeds()
				assert.InDelta(w, 0.25, time.Since(end).Seconds(), 0.2)

				fixture.Release(w, next)
				time.Sleep(40 * time.Second)
				require.NoError(w, outer.Err())
				requireTaken(w, lock)
				fixture.Release(w, outer)
				fixture.IsFree(w, lock)
			})
		})
	}
}

func TestExtendShortensItsHoldAndThoseInsideButNoneAround(t *testing.T) {
	eachExclusive(t, func(w world, lock redlatch.Locker) {
		outer := fixture.Take(w, lock, forAMinute)
		middle := fixture.TakeAs(w, outer.Context(), lock, forAMinute)
		inner := fixture.TakeAs(w, middle.Context(), lock, forAMinute)
		require.NoError(w, middle.Extend(bg, time.Second))
		time.Sleep(2 * time.Second)
		require.ErrorIs(w, middle.Err(), redlatch.ErrLost)
		require.ErrorIs(w, inner.Err(), redlatch.ErrLost)
		time.Sleep(50 * time.Second)
		require.NoError(w, outer.Err())
		requireTaken(w, lock)
	})
}

func TestNestedCallProlongsANestedLeaseAroundIt(t *testing.T) {
	eachExclusive(t, func(w world, lock redlatch.Locker) {
		job := locked(lock, inTurn(locked(lock, sleep(40*time.Second)), sleep(5*time.Second)), forASecond)
		require.NoError(w, job(bg))
		require.NoError(w, under(lock, job))
	})
}

// A write lock's re-entry adds its lease, and its release must take that back.
func TestLeasesOfNestedCallsDoNotPileUp(t *testing.T) {
	eachExclusive(t, func(w world, lock redlatch.Locker) {
		outer := fixture.Take(w, lock, forAMinute)
		require.NoError(w, repeat(10, inTurn(locked(lock, nothing), locked(lock, nothing, forAMinute)))(outer.Context()))
		assert.LessOrEqual(w, time.Until(outer.ValidUntil()), time.Minute)
	})
}

// An operator who reads of a loss must not suspect two owners.
func TestLogOfAnExpiredNestedHoldNamesItsOwnLease(t *testing.T) {
	inWorld(t, func(w world) {
		lock := w.lock("account")
		outer := fixture.Take(w, lock)
		require.ErrorIs(w, redlatch.Run(outer.Context(), lock, holdsUp, redlatch.WithLease(15*time.Second)), redlatch.ErrLost)
		time.Sleep(time.Second)
		assert.Contains(w, w.log.String(), "the outer hold still has the lock")
		assert.Contains(w, w.log.String(), "lease=15s")
	})
}

func TestNestedLeaseDoesNotPutOffTheOuterLimit(t *testing.T) {
	eachExclusive(t, func(w world, lock redlatch.Locker) {
		began := time.Now()
		_ = redlatch.Run(bg, lock, locked(lock, holdsUp, forAMinute), redlatch.WithMaxHold(2*time.Second))
		assert.InDelta(w, 2, time.Since(began).Seconds(), 0.3)
	})
}

// The requested lease is shorter than the provisional one.
func TestMultiLockWithAShortLeaseSendsNoAlert(t *testing.T) {
	inWorld(t, func(w world) {
		scripts := countScripts(w.relay)
		fixture.Take(w, multilock.New(w.batched(2)...), forASecond)
		assert.EqualValues(w, 4, scripts.Load())
	})
}

func TestNestedCallFailsIfItsReplyOutlastsItsLease(t *testing.T) {
	for kind, newLock := range fixture.EveryKind() {
		t.Run(kind, func(t *testing.T) {
			inWorld(t, func(w world) {
				lock := newLock(w.client, "account")
				around := lock
				if kind == "read" {
					around = rwlock.New(w.client, "account").Write()
				}
				outer := fixture.Take(w, around)
				w.relay.RoundTrip(200 * ms)
				_, err := lock.TryLock(outer.Context(), redlatch.WithLease(100*ms))
				require.ErrorIs(w, err, redlatch.ErrUnavailable)
				require.NoError(w, outer.Err())
				fixture.Release(w, outer)
				time.Sleep(time.Second)
				fixture.IsFree(w, around)
			})
		})
	}
}
