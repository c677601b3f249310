package locktest

import (
	"context"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

var forcePromises = []promise{
	{"ForceUnlockOfAFreeLockIsFalse", queried, func(s *suite) {
		p := s.process()
		s.force(p, false)
		hold := s.Take(s.lock(p))
		s.Release(hold)
		s.force(p, false)
		s.nothingLeftButForced()
	}},
	{"ForceUnlockNotifiesHoldersOfItsOwnProcessAtOnce", queried, func(s *suite) {
		here, there := s.process(), s.process()
		hold := s.Take(s.lock(here))
		s.force(here, true)
		s.ErrorIs(hold.Err(), redlatch.ErrLost)
		s.IsLost(hold, redlatch.ErrLost)
		next := s.Take(s.rival(there))
		s.ErrorIs(hold.Unlock(context.Background()), redlatch.ErrLost)
		s.IsHeld(s.lock(here))
		s.NoError(next.Extend(context.Background(), time.Minute))
		s.Release(next)
		s.nothingLeftButForced()
	}},
	{"ForceUnlockThatFindsNoLockNotifiesHoldersOfItsOwnProcess", queried, func(s *suite) {
		here, there := s.process(), s.process()
		hold := s.Take(s.lock(here), redlatch.WithLease(time.Hour))
		s.force(there, true)
		s.force(here, false)
		s.ErrorIs(hold.Err(), redlatch.ErrLost)
		s.ErrorIs(hold.Unlock(context.Background()), redlatch.ErrLost)
		s.nothingLeftButForced()
	}},
	{"ForceUnlockWakesAWaiter", queried, func(s *suite) {
		here, there, operator := s.process(), s.process(fixture.NoFallbackPoll), s.process()
		hold := s.Take(s.lock(here))
		waiter := s.Queue(s.rival(there))
		waiter.Waits()
		s.force(operator, true)
		s.Release(waiter.Succeeds())
		s.ErrorIs(hold.Unlock(context.Background()), redlatch.ErrLost) // found out by the release
		s.nothingLeftButForced()
	}},
	{"ForceUnlockEndsReentriesToo", both(queried, reentrant), func(s *suite) {
		p := s.process(func(c *config.Config) { c.LockWatchdogTimeout = time.Hour })
		outer := s.Take(s.lock(p))
		inner := s.TakeAs(outer.Context(), s.lock(p))
		s.force(p, true)
		s.IsLost(outer, redlatch.ErrLost)
		s.IsLost(inner, redlatch.ErrLost)
		again := s.TakeAs(redlatch.WithOwner(context.Background(), outer.Owner()), s.lock(p))
		s.ErrorIs(inner.Unlock(context.Background()), redlatch.ErrLost)
		s.ErrorIs(outer.Unlock(context.Background()), redlatch.ErrLost)
		s.NoError(again.Err(), "a later hold of the same owner is none of theirs")
		s.hasCount(p, again.Owner(), 1)
		s.Release(again)
		s.nothingLeftButForced()
	}},
}

var timedForcePromises = []promise{
	{"ForceUnlockOfAnotherProcessIsNoticedAtTheNextRenewal", both(queried, exclusive), func(s *suite) {
		here, there := s.process(fixture.Watchdog(s.lively())), s.process()
		hold := s.Take(s.lock(here))
		s.force(there, true)
		next := s.Take(s.rival(there), redlatch.WithLease(time.Hour))
		began := time.Now()
		s.IsLost(hold, redlatch.ErrLost)
		s.inTime(time.Since(began), s.lively(), "a renewal is due every third of the watchdog timeout")
		s.ErrorIs(hold.Unlock(context.Background()), redlatch.ErrLost)
		s.ttlBetween(s.handle(there), 50*time.Minute, time.Hour)
		s.Release(next)
		s.nothingLeftButForced()
	}},
}

func (s *suite) force(p *Process, want bool) {
	s.Helper()
	freed, err := s.handle(p).ForceUnlock(context.Background())
	s.NoError(err)
	s.Equal(want, freed)
}
