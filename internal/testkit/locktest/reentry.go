package locktest

import (
	"context"
	"sync"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

var reentryPromises = []promise{
	{"ContextOfHoldEntersAgain", reentrant, func(s *suite) {
		here, there := s.process(), s.process()
		outer := s.Take(s.lock(here))
		inner := s.TakeAs(outer.Context(), s.lock(here))
		s.Equal(outer.Owner(), inner.Owner())
		innermost, err := s.lock(here).TryLock(inner.Context())
		s.NoError(err)
		s.hasCount(here, outer.Owner(), 3)

		s.Release(innermost, inner)
		s.hasCount(here, outer.Owner(), 1)
		s.NoError(outer.Err())
		s.NoError(outer.Context().Err())
		s.IsHeld(s.rival(there))
		s.Release(outer)
		s.hasCount(here, outer.Owner(), 0)
		s.IsFree(s.rival(there))
		s.nothingLeft()
	}},
	{"LockIsFreeAfterItsLastReleaseInAnyOrder", reentrant, func(s *suite) {
		here, there := s.process(), s.process()
		outer := s.Take(s.lock(here))
		inner := s.TakeAs(outer.Context(), s.lock(here))
		s.Release(outer)
		s.ErrorIs(outer.Err(), redlatch.ErrNotHeld)
		s.NoError(inner.Err())
		s.IsHeld(s.rival(there))
		s.Release(inner)
		s.IsFree(s.rival(there))
		s.nothingLeft()
	}},
	{"FreshOwnersNeverEnterEachOthersLock", nil, func(s *suite) {
		p := s.process()
		lock, rival := s.lock(p), s.rival(p)
		ctx := context.WithValue(context.Background(), testKey{}, "the same request")
		hold := s.TakeAs(ctx, lock)
		s.isHeldBy(ctx, rival)
		s.Release(hold)
		again := s.TakeAs(ctx, lock)
		s.NotEqual(hold.Owner(), again.Owner())
		s.Release(again)
	}},
	{"WithOwnerSharesOnPurpose", reentrant, func(s *suite) {
		p := s.process()
		owner := p.Client().NewOwner()
		ctx := redlatch.WithOwner(context.Background(), owner)
		first := s.TakeAs(ctx, s.lock(p))
		second := make(chan *redlatch.Hold)
		go func() {
			h, err := s.lock(p).TryLock(ctx)
			if err != nil {
				s.T.Errorf("enter by WithOwner in another goroutine: %v", err)
			}
			second <- h
		}()
		entered := <-second
		s.NotNil(entered)
		s.Equal(owner.ThreadID(), entered.Owner().ThreadID())
		s.Release(first)
		s.IsHeld(s.rival(p))
		s.Release(entered)
		s.IsFree(s.rival(p))
	}},
	{"OwnerOutlivesItsHolds", nil, func(s *suite) {
		p := s.process()
		ctx := redlatch.WithOwner(context.Background(), p.Client().NewOwner())
		for range 3 {
			hold := s.TakeAs(ctx, s.lock(p))
			s.NoError(hold.Err())
			s.Release(hold)
			s.ErrorIs(hold.Err(), redlatch.ErrNotHeld)
		}
		s.nothingLeft()
	}},
	{"WithoutOwnerOptsOut", exclusive, func(s *suite) {
		p := s.process()
		hold := s.Take(s.lock(p))
		s.isHeldBy(redlatch.WithoutOwner(hold.Context()), s.lock(p))
		s.Release(hold)
	}},
	{"WithThreadIDNamesTheOwner", reentrant, func(s *suite) {
		here, there := s.process(), s.process()
		ctx := redlatch.WithThreadID(context.Background(), 42)
		hold := s.TakeAs(ctx, s.lock(here))
		s.EqualValues(42, hold.Owner().ThreadID())
		again, err := s.lock(here).TryLock(ctx)
		s.NoError(err)

		s.isHeldBy(ctx, s.rival(there))
		s.isHeldBy(redlatch.WithThreadID(context.Background(), 43), s.rival(here))
		s.Release(again, hold)
		s.IsFree(s.rival(there))
	}},
	{"OwnerOfAnotherClientIsSomebodyElse", exclusive, func(s *suite) {
		here, there := s.process(), s.process()
		hold := s.Take(s.lock(here))
		s.isHeldBy(redlatch.WithOwner(context.Background(), hold.Owner()), s.lock(there))
		s.isHeldBy(hold.Context(), s.lock(there))
		s.Release(hold)

		foreign := s.TakeAs(redlatch.WithOwner(context.Background(), hold.Owner()), s.lock(there))
		s.Equal(hold.Owner().ThreadID(), foreign.Owner().ThreadID())
		s.NotEqual(hold.Owner(), foreign.Owner())
		s.Release(foreign)
	}},
	{"OwnerEntersAgainPastTheQueue", reentrant, func(s *suite) {
		here := s.process()
		hold := s.Take(s.lock(here))
		queued := s.Queue(s.rival(here))
		again := s.StartAs(hold.Context(), s.lock(here))
		inner := again.Succeeds()
		queued.Waits()
		s.Release(hold, inner)
		s.Release(queued.Succeeds())
	}},
	{"WaitingCallsOfOneOwnerEnterTogether", reentrant, func(s *suite) {
		here, there := s.process(), s.process()
		rival := s.Take(s.rival(there))
		ctx := redlatch.WithOwner(context.Background(), here.Client().NewOwner())
		first := s.QueueAs(ctx, s.lock(here))
		second := s.QueueAs(ctx, s.lock(here))
		s.Release(rival)
		a, b := first.Succeeds(), second.Succeeds() // both, while the first still holds
		s.Release(a, b)
		s.IsFree(s.rival(there))
		s.nothingLeft()
	}},
	{"ConcurrentEntriesOfOneOwnerAreCounted", both(reentrant, queried), func(s *suite) {
		const entries = 20
		p := s.process()
		ctx := redlatch.WithOwner(context.Background(), p.Client().NewOwner())
		holds := make(chan *redlatch.Hold, entries)
		var wg sync.WaitGroup
		for range entries {
			wg.Go(func() {
				h, err := s.lock(p).Lock(ctx)
				if err != nil {
					s.T.Errorf("one of %d entries at once: %v", entries, err)
					return
				}
				holds <- h
			})
		}
		s.finishes(&wg, "20 entries of one owner at once")
		s.Len(holds, entries)
		first := <-holds
		s.hasCount(p, first.Owner(), entries)
		for range entries - 1 {
			h := <-holds
			wg.Go(func() {
				if err := h.Unlock(context.Background()); err != nil {
					s.T.Errorf("one of %d releases at once: %v", entries-1, err)
				}
			})
		}
		s.finishes(&wg, "19 releases of one owner at once")
		s.hasCount(p, first.Owner(), 1)
		s.Release(first)
		s.nothingLeft()
	}},
	{"PartialReleaseKeepsTheLeaseOfTheLastEntry", both(reentrant, queried), func(s *suite) {
		h := s.handle(s.process())
		outer := s.Take(h, redlatch.WithLease(time.Minute))
		s.ttlBetween(h, time.Minute-2*patience, time.Minute)
		inner := s.TakeAs(outer.Context(), h, redlatch.WithLease(3*time.Minute))
		s.ttlBetween(h, 3*time.Minute-2*patience, 4*time.Minute) // a write lock adds the new lease to what was left
		s.Release(inner)
		if !s.wiring.Shared { // the release of a reader leaves the longest of the readers' leases
			s.ttlBetween(h, 3*time.Minute-2*patience, 4*time.Minute)
			s.Greater(time.Until(outer.ValidUntil()), 2*time.Minute)
		}
		s.NoError(outer.Err())
		s.Release(outer)
		s.nothingLeft()
	}},
	{"LeaseOfOneCallDoesNotReachAnother", both(exclusive, queried), func(s *suite) {
		p := s.process()
		h := s.handle(p) // one handle for both
		long := s.Take(h, redlatch.WithLease(10*time.Minute))
		watched := s.Queue(h)
		s.ttlBetween(h, 9*time.Minute, 10*time.Minute)
		s.Release(long)
		hold := watched.Succeeds()
		s.ttlBetween(h, config.DefaultLockWatchdogTimeout/2, config.DefaultLockWatchdogTimeout)
		s.LessOrEqual(time.Until(hold.ValidUntil()), config.DefaultLockWatchdogTimeout)
		s.Release(hold)
	}},
	{"SecondEntryOfNonReentrantLockFailsAtOnce", nonReentrant, func(s *suite) {
		p := s.process()
		hold := s.Take(s.lock(p))
		for _, acquire := range acquires(s.lock(p)) {
			for _, opts := range [][]redlatch.AcquireOption{nil, {redlatch.WithWait(time.Minute)}, {redlatch.WithLease(time.Minute)}} {
				h, err := acquire(hold.Context(), opts...)
				s.ErrorIs(err, redlatch.ErrReentry)
				s.Nil(h)
			}
		}
		s.hasCount(p, hold.Owner(), 1)
		s.NoError(hold.Err())
		s.Release(hold)
		s.IsFree(s.rival(p))
		s.nothingLeft()
	}},
	{"OtherOwnersWaitForNonReentrantLock", nonReentrant, func(s *suite) {
		p := s.process()
		hold := s.Take(s.lock(p))
		queued := s.QueueAs(redlatch.WithoutOwner(context.WithoutCancel(hold.Context())), s.lock(p))
		queued.Waits()
		s.Release(hold)
		s.Release(queued.Succeeds())
	}},
}

var timedReentryPromises = []promise{
	{"InnerLeaseEndsUnderARenewedHold", both(reentrant, exclusive), func(s *suite) {
		seen := make(fixture.Events, 100)
		here, there := s.observed(seen, fixture.Watchdog(s.lively())), s.process()
		outer := s.Take(s.lock(here))
		inner := s.TakeAs(outer.Context(), s.lock(here), redlatch.WithLease(s.lively()))
		fixture.Within(s.T, inner.Lost(), "the end of the inner lease")
		for range 4 {
			seen.Await(s.T, redlatch.EventRenewed)
		}
		s.ErrorIs(inner.Unlock(context.Background()), redlatch.ErrLost)
		s.NoError(outer.Err())
		s.IsHeld(s.rival(there))
		s.Release(outer)
	}},
}

// hasCount checks the hold count where the lock can tell it.
func (s *suite) hasCount(p *Process, o redlatch.Owner, want int) {
	s.Helper()
	if s.wiring.Composed {
		return
	}
	n, err := s.handle(p).HoldCount(context.Background(), o)
	s.NoError(err)
	s.Equal(want, n)
}

type testKey struct{}

// isHeldBy is IsHeld for the owner in ctx.
func (s *suite) isHeldBy(ctx context.Context, l redlatch.Locker) {
	s.Helper()
	h, err := l.TryLock(ctx)
	s.ErrorIs(err, redlatch.ErrNotAcquired)
	s.Nil(h)
}

// ttlBetween checks the lock's remaining time.
func (s *suite) ttlBetween(h Handle, low, high time.Duration) {
	s.Helper()
	ttl, err := h.RemainingTTL(context.Background())
	s.NoError(err)
	s.Greater(ttl, low)
	s.LessOrEqual(ttl, high)
}
