package locktest

import (
	"context"
	"math"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

var extendPromises = []promise{
	{"ExtendKeepsTheCount", both(reentrant, queried), func(s *suite) {
		p := s.process()
		outer := s.Take(s.lock(p))
		inner := s.TakeAs(outer.Context(), s.lock(p))
		s.NoError(outer.Extend(context.Background(), time.Hour))
		s.hasCount(p, outer.Owner(), 2)
		s.ttlBetween(s.handle(p), 50*time.Minute, time.Hour)
		s.Release(outer)
		s.NoError(inner.Extend(context.Background(), time.Hour))
		s.hasCount(p, outer.Owner(), 1)
		s.Release(inner)
		s.nothingLeft()
	}},
	badExtension,
}

var badExtension = promise{"ExtendWithBadLeaseChangesNothing", nil, func(s *suite) {
	p := s.process()
	hold := s.Take(s.lock(p), redlatch.WithLease(time.Hour))
	s.sendsNothing(func() {
		for _, lease := range badLeases {
			s.ErrorContains(hold.Extend(context.Background(), lease), "lease")
		}
	})
	until := hold.ValidUntil()
	s.Greater(time.Until(until), 50*time.Minute)
	s.NoError(hold.Err())
	s.Release(hold)
}}

var timedExtendPromises = []promise{
	{"ExtendGivesAFixedLeaseMoreTime", nil, func(s *suite) {
		lease := fixture.Span(400 * time.Millisecond)
		here, there := s.process(), s.process()
		began := time.Now()
		hold := s.Take(s.lock(here), redlatch.WithLease(lease))
		s.NoError(hold.Extend(context.Background(), 3*lease))
		s.Greater(time.Until(hold.ValidUntil()), lease)
		next := s.Take(s.rival(there))
		s.GreaterOrEqual(time.Since(began), 3*lease-20*time.Millisecond)
		s.IsLost(hold, redlatch.ErrLost)
		s.Release(next)
	}},
	{"ExtendCanShorten", func(w Wiring) bool { return !w.OnlyLengthens }, func(s *suite) {
		here, there := s.process(), s.process()
		hold := s.Take(s.lock(here), redlatch.WithLease(time.Hour))
		s.NoError(hold.Extend(context.Background(), fixture.Brief()))
		s.LessOrEqual(time.Until(hold.ValidUntil()), fixture.Brief())
		next := s.Take(s.rival(there))
		s.IsLost(hold, redlatch.ErrLost)
		s.Release(next)
	}},
	{"ExtendedLockStaysWatched", exclusive, func(s *suite) {
		seen := make(fixture.Events, 100)
		here, there := s.observed(seen, fixture.Watchdog(s.lively())), s.process()
		hold := s.Take(s.lock(here))
		s.NoError(hold.Extend(context.Background(), s.lively()*2/3))
		s.renewedFor(seen, s.lively()*3/2)
		s.NoError(hold.Err())
		s.IsHeld(s.rival(there))
		s.Release(hold)
	}},
	{"ExtendOfALostHoldSaysSo", nil, func(s *suite) {
		here, there := s.process(), s.process()
		hold := s.Take(s.lock(here), redlatch.WithLease(fixture.Span(100*time.Millisecond)))
		s.Within(hold.Lost(), "the news that a lease is over")
		s.ErrorIs(hold.Extend(context.Background(), time.Minute), redlatch.ErrLost)
		next := s.Take(s.rival(there))
		s.ErrorIs(hold.Extend(context.Background(), time.Minute), redlatch.ErrLost)
		s.NoError(next.Err())
		s.Release(next)
		s.nothingLeft()
	}},
}

// badLeases are what no lease can be.
var badLeases = []time.Duration{0, -1, -time.Second, time.Microsecond, time.Millisecond - 1, math.MaxInt64, math.MinInt64}
