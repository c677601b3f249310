package locktest

import (
	"context"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// keptFor checks that a lock ends in an hour, and frees it.
func (s *suite) keptFor(h Handle) {
	s.Helper()
	s.IsHeld(h)
	s.ttlBetween(h, time.Hour-time.Minute, time.Hour+time.Minute)
	freed, err := h.ForceUnlock(context.Background())
	s.NoError(err)
	s.True(freed)
	s.IsFree(h)
	s.nothingLeft()
}

var keepPromises = []promise{
	{"MinHoldKeepsTheLockAfterUnlockAndClose", keeps, func(s *suite) {
		here, there := s.process(), s.process()
		owner := redlatch.WithThreadID(context.Background(), 7)
		s.Release(s.TakeAs(owner, s.lock(here), redlatch.WithMinHold(time.Hour)))
		_, err := s.lock(here).TryLock(owner)
		s.ErrorIs(err, redlatch.ErrNotAcquired, "the former owner gets in")
		here.Close()
		s.keptFor(s.handle(there))

		gone := s.process()
		s.Take(s.lock(gone), redlatch.WithMinHold(time.Hour), redlatch.WithLease(time.Minute))
		gone.Close()
		s.keptFor(s.handle(there))
	}},
	{"LongestMinHoldOfAnOwnerCounts", both(keeps, reentrant), func(s *suite) {
		h := s.handle(s.process())
		outer := s.Take(h)
		middle := s.TakeAs(outer.Context(), h, redlatch.WithMinHold(time.Hour))
		inner := s.TakeAs(outer.Context(), h, redlatch.WithMinHold(time.Minute))
		s.Release(inner, middle)
		s.NoError(outer.Extend(context.Background(), time.Minute))
		s.ttlBetween(h, time.Hour-time.Minute, time.Hour+time.Minute)
		s.Release(outer)
		s.keptFor(h)
		s.Release(s.Take(h)) // an acquisition without the option is not kept
		s.nothingLeft()
	}},
	// The waiter has read a TTL of 30 s, and does not poll. In a fair lock it would have to.
	{"WaiterGetsAKeptLockAtItsEnd", both(keeps, inTurn), func(s *suite) {
		p, d := s.process(fixture.NoFallbackPoll), fixture.Span(300*time.Millisecond)
		began := time.Now()
		hold := s.Take(s.lock(p), redlatch.WithMinHold(d))
		waiter := s.Start(s.lock(p))
		s.Release(hold)
		next := waiter.Succeeds()
		s.GreaterOrEqual(time.Since(began), d)
		s.Release(next)
		s.nothingLeft()
	}},
}
