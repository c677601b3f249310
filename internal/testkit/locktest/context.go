package locktest

import (
	"context"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

var contextPromises = []promise{
	{"HoldsContextCarriesValuesAndDeadline", nil, func(s *suite) {
		p := s.process()
		deadline := time.Now().Add(time.Hour)
		ctx, cancel := context.WithDeadline(context.WithValue(context.Background(), testKey{}, "a value"), deadline)
		defer cancel()
		hold, err := s.lock(p).Lock(ctx)
		s.NoError(err)
		s.Equal("a value", hold.Context().Value(testKey{}))
		got, ok := hold.Context().Deadline()
		s.True(ok)
		s.True(got.Equal(deadline))
		s.Release(hold)

		hold, err = s.lock(p).Lock(context.Background())
		s.NoError(err)
		_, ok = hold.Context().Deadline()
		s.False(ok)
		s.Release(hold)
	}},
	{"EndOfTheCallersContextEndsTheWorkAndNotTheLock", nil, func(s *suite) {
		here, there := s.process(), s.process()
		ctx, cancel := context.WithCancelCause(context.Background())
		hold, err := s.lock(here).Lock(ctx)
		s.NoError(err)
		cancel(fixture.ErrCallerLeft)
		s.Within(hold.Context().Done(), "the end of the work")
		s.ErrorIs(context.Cause(hold.Context()), fixture.ErrCallerLeft)
		s.NoError(hold.Err())
		s.IsHeld(s.rival(there))
		s.releasedAfterItsEnd(ctx, hold, s.rival(there))
	}},
	{"DerivedContextsEndWithTheLock", nil, func(s *suite) {
		p := s.process()
		hold := s.Take(s.lock(p))
		child, cancel := context.WithTimeout(hold.Context(), time.Hour)
		defer cancel()
		s.NoError(child.Err())
		s.Release(hold)
		s.Within(child.Done(), "the end of what derives from a hold's context")
		s.ErrorIs(context.Cause(child), redlatch.ErrNotHeld)
	}},
}

var timedContextPromises = []promise{
	{"HoldOfFindsTheInnermostHoldOfAContext", nil, func(s *suite) {
		p := s.process()
		s.NoError(redlatch.Run(context.Background(), s.lock(p), func(ctx context.Context) error {
			outer := redlatch.HoldOf(ctx)
			inner := s.TakeAs(ctx, s.wiring.New(p, "another"))
			derived, cancel := context.WithCancel(inner.Context())
			defer cancel()
			s.Same(inner, redlatch.HoldOf(derived))
			s.Release(inner)
			s.Same(outer, redlatch.HoldOf(ctx))
			return redlatch.HoldOf(ctx).Err()
		}))
	}},
	{"CauseTellsReleaseLossAndCloseApart", nil, func(s *suite) {
		p := s.process()
		released := s.Take(s.lock(p))
		s.Release(released)
		lost := s.Take(s.lock(p), redlatch.WithLease(fixture.Span(50*time.Millisecond)))
		s.Within(lost.Context().Done(), "the end of a lost hold's context")
		closed := s.Take(s.wiring.New(p, "another"))
		p.Close()
		for _, c := range []struct {
			hold *redlatch.Hold
			why  error
		}{{released, redlatch.ErrNotHeld}, {lost, redlatch.ErrLost}, {closed, redlatch.ErrClosed}} {
			s.Within(c.hold.Context().Done(), "the end of a hold's context")
			for _, other := range []error{redlatch.ErrNotHeld, redlatch.ErrLost, redlatch.ErrClosed} {
				s.Equal(other == c.why, errorIs(context.Cause(c.hold.Context()), other)) //nolint:errorlint // which sentinel it is, is the question
				s.Equal(other == c.why, errorIs(c.hold.Err(), other))                    //nolint:errorlint // the same
			}
		}
	}},
	{"HoldContextEndsWhenTheTrustDoes", nil, func(s *suite) {
		p := s.process()
		for range 3 {
			hold := s.Take(s.lock(p), redlatch.WithLease(fixture.Span(100*time.Millisecond)))
			until := hold.ValidUntil()
			s.Within(hold.Context().Done(), "the end of a lost hold's context")
			now := time.Now()
			s.False(now.Before(until), "cancelled before its time")
			s.inTime(now.Sub(until), slack)
			s.Release(s.Take(s.lock(p)))
		}
	}},
}
