package locktest

import (
	"context"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// maxHoldPromises are about re-entries under a MaxHold. They run on the virtual clock only.
var maxHoldPromises = []promise{
	{"MaxHoldEndsAHangingReentry", reentrant, func(s *suite) {
		here, there := s.process(fixture.Watchdog(s.lively())), s.process()
		for _, limit := range []time.Duration{s.lively() / 4, s.lively() * 5 / 4, 3 * s.lively()} {
			began := time.Now()
			outer := s.Take(s.lock(here), redlatch.WithMaxHold(limit))
			inner := s.reenter(outer, s.lock(here))
			time.Sleep(limit - time.Since(began))
			s.NoError(inner.Err())
			next := s.Take(s.rival(there))
			s.inTime(time.Since(began), limit+s.lively()+slack)
			for _, hold := range []*redlatch.Hold{outer, inner} {
				s.ErrorIs(hold.Err(), redlatch.ErrLost, "the hold is trusted while another owner has the lock")
				s.ErrorContains(hold.Err(), "WithMaxHold")
			}
			s.Release(next)
		}
	}},
	{"MaxHoldEndsAReentryFromAfterTheLimit", reentrant, func(s *suite) {
		here, there := s.process(fixture.Watchdog(s.lively())), s.process()
		outer := s.Take(s.lock(here), redlatch.WithMaxHold(s.lively()))
		time.Sleep(s.lively() * 5 / 4)
		inner := s.reenter(outer, s.lock(here))
		s.Equal(outer.Owner(), inner.Owner())
		s.Release(s.Take(s.rival(there), redlatch.WithWait(2*s.lively())))
		s.ErrorIs(inner.Err(), redlatch.ErrLost)
	}},
	{"ReentryKeepsItsOwnLimitOrLease", reentrant, func(s *suite) {
		long, there := 5*s.lively(), s.process()
		for _, own := range []redlatch.AcquireOption{redlatch.WithMaxHold(long), redlatch.WithLease(long + s.lively()/2)} {
			here := s.process(fixture.Watchdog(s.lively()))
			outer := s.Take(s.lock(here), redlatch.WithMaxHold(s.lively()))
			inner := s.reenter(outer, s.lock(here), own)
			time.Sleep(long)
			s.NoError(inner.Err())
			s.IsHeld(s.rival(there))
			s.Release(s.Take(s.rival(there), redlatch.WithWait(2*s.lively())))
			s.ErrorIs(inner.Err(), redlatch.ErrLost)
		}
	}},
	{"MaxHoldOfAReentryDoesNotEndTheOuterHold", reentrant, func(s *suite) {
		here := s.process(fixture.Watchdog(s.lively()))
		outer := s.Take(s.lock(here))
		inner := s.reenter(outer, s.lock(here), redlatch.WithMaxHold(s.lively()))
		time.Sleep(5 * s.lively())
		s.IsHeld(s.rival(s.process()))
		if s.wiring.Shared { // only an exclusive hold has siblings that would wait for the re-entry
			s.Release(inner)
		} else {
			s.ErrorIs(inner.Unlock(context.Background()), redlatch.ErrLost)
		}
		s.Release(outer)
	}},
	{"UnlockOfALimitedHoldResumesRenewals", reentrant, func(s *suite) {
		here, there := s.process(fixture.Watchdog(s.lively())), s.process()
		limit := s.lively() * 5 / 2
		// The last time is after the limit, and after the renewal that the limit has prevented.
		for _, unlockAt := range []time.Duration{0, limit + s.lively()/12, limit + s.lively()*2/3} {
			outer := s.Take(s.lock(here), redlatch.WithMaxHold(limit))
			inner := s.reenter(outer, s.lock(here))
			time.Sleep(unlockAt)
			s.Release(outer)
			time.Sleep(2 * limit)
			s.IsHeld(s.rival(there))
			s.Release(inner)
		}
	}},
	{"LoopOfReentriesIsReportedAsALongHold", reentrant, func(s *suite) {
		seen := make(fixture.Events, 10_000)
		here := s.observed(seen, fixture.Watchdog(s.lively()), func(c *config.Config) { c.LongHold = 2 * s.lively() })
		type outerHold struct {
			opts     []redlatch.AcquireOption
			reported bool
		}
		outers := []outerHold{{nil, true}, {[]redlatch.AcquireOption{redlatch.WithLease(time.Hour)}, false}}
		for _, outer := range outers {
			hold := s.Take(s.lock(here), outer.opts...)
			for range 30 {
				time.Sleep(s.lively() / 10)
				s.Release(s.reenter(hold, s.lock(here)))
			}
			s.Release(hold)
			time.Sleep(time.Second) // the observer gets all events
			reports := make(map[string]int)
			for len(seen) > 0 {
				if v := <-seen; v.Kind == redlatch.EventHeldLong {
					s.InDelta(2*s.lively(), v.Took, float64(s.lively()/5))
					reports[v.Name]++
					s.Equal(1, reports[v.Name], "a hold is reported once")
				}
			}
			s.Equal(outer.reported, len(reports) > 0)
		}
	}},
}

// reenter enters l as the owner of outer. The new hold's context does not end with outer.
func (s *suite) reenter(outer *redlatch.Hold, l redlatch.Locker, opts ...redlatch.AcquireOption) *redlatch.Hold {
	s.Helper()
	return s.TakeAs(context.WithoutCancel(outer.Context()), l, opts...)
}
