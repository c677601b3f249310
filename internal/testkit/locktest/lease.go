package locktest

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// lively is a watchdog timeout for tests that wait for renewals.
func (s *suite) lively() time.Duration { return fixture.Span(900 * time.Millisecond) }

var leasePromises = []promise{
	{"CallWithoutLeaseTakesTheWatchdogTimeout", queried, func(s *suite) {
		h := s.handle(s.process())
		hold := s.Take(h)
		s.ttlBetween(h, config.DefaultLockWatchdogTimeout-patience, config.DefaultLockWatchdogTimeout)
		s.LessOrEqual(time.Until(hold.ValidUntil()), config.DefaultLockWatchdogTimeout)
		s.Release(hold)
	}},
	{"ShortestLeaseIsAHoldOrAnError", nil, func(s *suite) {
		p := s.process()
		for range 20 {
			hold, err := s.lock(p).TryLock(context.Background(), redlatch.WithLease(time.Millisecond))
			if err == nil {
				s.IsLost(hold, redlatch.ErrLost)
				s.ErrorIs(hold.Unlock(context.Background()), redlatch.ErrLost)
			} else if !cameLate(err) {
				s.ErrorIs(err, redlatch.ErrNotAcquired)
			}
		}
		s.Release(s.Take(s.rival(p)))
		s.nothingLeft()
	}},
	{"LeaseEndsOnTheServerAndNotBeforeTheTrust", nil, func(s *suite) {
		here, there := s.process(), s.process(fixture.NoFallbackPoll)
		s.stretched(100*time.Millisecond, func(lease time.Duration) bool {
			hold, err := s.lock(here).Lock(context.Background(), redlatch.WithLease(lease), redlatch.WithWait(patience))
			if errors.Is(err, redlatch.ErrNotAcquired) || cameLate(err) {
				return false
			}
			s.NoError(err)
			until := hold.ValidUntil()
			next := s.Take(s.rival(there))
			s.False(time.Now().Before(until), "another process got in before the trust ended")
			s.ErrorIs(hold.Unlock(context.Background()), redlatch.ErrLost)
			s.Release(next)
			return true
		})
	}},
	{"RenewalsKeepLocksOnTheServer", nil, func(s *suite) {
		there := s.process()
		s.stretched(600*time.Millisecond, func(watchdog time.Duration) bool {
			here, names := s.process(fixture.Watchdog(watchdog)), []string{"order:1", "order:2", "order:3"}
			defer here.Close()
			var holds []*redlatch.Hold
			for _, name := range names {
				hold, err := s.wiring.New(here, name).Lock(context.Background())
				if leaseWasTooShort(err) {
					return false
				}
				s.NoError(err)
				holds = append(holds, hold)
			}
			time.Sleep(watchdog * 5 / 4)
			for i, hold := range holds {
				_, err := s.wiring.Rival(there, names[i]).TryLock(context.Background(), redlatch.WithLease(watchdog))
				if hold.Err() != nil {
					return false
				}
				s.ErrorIs(err, redlatch.ErrNotAcquired)
			}
			return true
		})
	}},
}

// stretched is for a promise that needs a short time on the real clock. A stall of the machine can
// end any such time too early. Then try returns false, and is repeated with twice the time.
func (s *suite) stretched(d time.Duration, try func(d time.Duration) bool) {
	s.Helper()
	for ; !try(d); d *= 2 {
		s.Less(d, patience, "no time is long enough")
	}
}

// leaseWasTooShort reports whether a stall that outlasts a short lease can cause this error of
// Lock. An error with a lasting cause comes back with each longer lease, and so fails the test.
func leaseWasTooShort(err error) bool {
	return errors.Is(err, redlatch.ErrNotAcquired) || errors.Is(err, redlatch.ErrUnavailable)
}

var timedLeasePromises = []promise{
	{"HolderIsNotifiedWhenItsLeaseEnds", nil, func(s *suite) {
		lease := fixture.Span(300 * time.Millisecond)
		p := s.process()
		before := time.Now()
		hold := s.Take(s.lock(p), redlatch.WithLease(lease))
		until := hold.ValidUntil()
		s.False(until.After(time.Now().Add(lease)), "trust is counted from before the request, less a margin")
		s.True(until.After(before.Add(lease / 2)))
		s.IsLost(hold, redlatch.ErrLost)
		s.False(time.Now().Before(until))
		s.ErrorIs(hold.Unlock(context.Background()), redlatch.ErrLost)
		s.Release(s.Take(s.rival(p)))
		s.nothingLeft()
	}},
	{"NobodyElseGetsInWhileAHoldIsTrusted", exclusive, func(s *suite) {
		here, there := s.process(), s.process()
		for range 5 {
			hold := s.Take(s.lock(here), redlatch.WithLease(fixture.Span(150*time.Millisecond)))
			until := hold.ValidUntil()
			next := s.Take(s.rival(there))
			now := time.Now()
			s.False(now.Before(until), "another process got in %v before the trust ended", until.Sub(now))
			s.Error(hold.Err())
			s.Error(hold.Context().Err())
			s.Release(next)
			s.ErrorIs(hold.Unlock(context.Background()), redlatch.ErrLost)
		}
	}},
	{"FixedLeaseIsNeverRenewed", nil, func(s *suite) {
		lease := fixture.Span(600 * time.Millisecond)
		seen := make(fixture.Events, 100)
		here, there := s.observed(seen, fixture.Watchdog(lease/2)), s.process()
		began := time.Now()
		hold := s.Take(s.lock(here), redlatch.WithLease(lease))
		next := s.Take(s.rival(there)) // several renewals would have been due
		took := time.Since(began)
		s.GreaterOrEqual(took, lease-20*time.Millisecond)
		s.inTime(took, lease+slack)
		s.IsLost(hold, redlatch.ErrLost)
		s.Release(next)
		s.ErrorIs(hold.Unlock(context.Background()), redlatch.ErrLost)
		for lost := false; !lost; {
			s.Until(func() bool { return len(seen) > 0 }, "the event of the loss")
			event := <-seen
			s.NotEqual(redlatch.EventRenewed, event.Kind)
			lost = event.Kind == redlatch.EventLost
		}
	}},
	{"WatchdogKeepsTheLock", nil, func(s *suite) {
		seen := make(fixture.Events, 100)
		here, there := s.observed(seen, fixture.Watchdog(s.lively())), s.process()
		began := time.Now()
		hold := s.Take(s.lock(here))
		for time.Since(began) < 3*s.lively() {
			seen.Await(s.T, redlatch.EventRenewed)
			s.NoError(hold.Err())
			s.IsHeld(s.rival(there))
		}
		s.NoError(hold.Context().Err())
		s.Release(hold)
		s.IsFree(s.rival(there))
		s.nothingLeft()
	}},
	// It looks at the TTL again and again.
	{"WatchdogRenewsInTime", queried, func(s *suite) {
		p := s.process(fixture.Watchdog(s.lively()))
		h := s.handle(p)
		hold := s.Take(h)
		lowest, began := s.lively(), time.Now()
		ticker := time.NewTicker(s.lively() / 50)
		defer ticker.Stop()
		for ; time.Since(began) < s.lively()*3/2; <-ticker.C {
			ttl, err := h.RemainingTTL(context.Background())
			s.NoError(err)
			lowest = min(lowest, ttl)
		}
		s.Greater(lowest, s.lively()/3, "a renewal is due when two thirds are left")
		s.Release(hold)
	}},
	{"MaxHoldStopsTheWatchdog", nil, func(s *suite) {
		limit := 2 * s.lively()
		here, there := s.process(fixture.Watchdog(limit/2)), s.process()
		began := time.Now()
		hold := s.Take(s.lock(here), redlatch.WithMaxHold(limit))
		s.IsHeld(s.rival(there))
		next := s.Take(s.rival(there))
		took := time.Since(began)
		s.GreaterOrEqual(took, limit-20*time.Millisecond)
		s.inTime(took, limit+limit/2+slack)
		s.IsLost(hold, redlatch.ErrLost)
		s.Release(next)
	}},
	// It lets a second lock tell the time: when it has been renewed again and again, the first one
	// would have been too.
	{"NothingIsRenewedAfterItsRelease", nil, func(s *suite) {
		seen := make(fixture.Events, 1000)
		p := s.observed(seen, fixture.Watchdog(s.lively()))
		clock := s.Take(s.wiring.New(p, "the clock"))
		for range 5 {
			s.Release(s.Take(s.lock(p)))
		}
		for range 4 {
			v := seen.Await(s.T, redlatch.EventRenewed)
			s.NotEqual(lockName, v.Name)
		}
		s.NoError(clock.Err())
		s.Release(clock)
		s.nothingLeft()
	}},
	{"NewHoldAfterALossIsRenewed", nil, func(s *suite) {
		seen := make(fixture.Events, 1000)
		p := s.observed(seen, fixture.Watchdog(s.lively()))
		ctx := redlatch.WithOwner(context.Background(), p.Client().NewOwner())
		lost := s.TakeAs(ctx, s.lock(p), redlatch.WithLease(fixture.Span(100*time.Millisecond)))
		s.IsLost(lost, redlatch.ErrLost)
		hold := s.TakeAs(ctx, s.lock(p)) // the same owner
		s.renewedFor(seen, s.lively()*3/2)
		s.NoError(hold.Err())
		s.ErrorIs(lost.Unlock(context.Background()), redlatch.ErrLost)
		s.NoError(hold.Err())
		s.IsHeld(s.rival(s.process()))
		s.Release(hold)
		s.nothingLeft()
	}},
	{"EventsTellTheStoryOfAHold", nil, func(s *suite) {
		seen := make(fixture.Events, 100)
		here, there := s.observed(seen), s.process()
		s.Release(s.Take(s.lock(here)))
		acquired := seen.Await(s.T, redlatch.EventAcquired)
		released := seen.Await(s.T, redlatch.EventReleased)
		s.NoError(released.Err)
		s.Equal(acquired.Owner, released.Owner)

		rival := s.Take(s.rival(there))
		s.IsHeld(s.lock(here))
		s.ErrorIs(seen.Await(s.T, redlatch.EventNotAcquired).Err, redlatch.ErrNotAcquired)
		s.Release(rival)

		hold := s.Take(s.lock(here), redlatch.WithLease(fixture.Span(50*time.Millisecond)))
		lost := seen.Await(s.T, redlatch.EventLost)
		s.ErrorIs(lost.Err, redlatch.ErrLost)
		s.Equal(hold.Owner(), lost.Owner)
	}},
	{"WatchdogRenewsManyLocksOfOneClient", exclusive, func(s *suite) {
		locks := 30
		if s.wiring.Topology.frugal() {
			locks = 15
		}
		seen := make(fixture.Events, 10_000)
		p := s.observed(seen, fixture.Watchdog(s.lively()), func(c *config.Config) { c.LockWatchdogBatchSize = 7 })
		var holds []*redlatch.Hold
		for i := range locks {
			holds = append(holds, s.Take(s.wiring.New(p, lockName+string(rune('A'+i)))))
		}
		s.renewedFor(seen, 2*s.lively())
		for _, h := range holds {
			s.NoError(h.Err())
		}
		for _, h := range holds[1:] {
			s.Release(h)
		}
		s.NoError(holds[0].Err())
		s.Release(holds[0])
		s.nothingLeft()
	}},
}

// cameLate says whether a call has failed because its lease was over before it could return. A
// multi-lock has an error of its own for that, with the same advice.
func cameLate(err error) bool {
	return errors.Is(err, redlatch.ErrUnavailable) && strings.Contains(err.Error(), "use a longer")
}
