package locktest

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

var waitPromises = []promise{
	{"TryLockAsksOnce", both(counted, func(w Wiring) bool { return !w.Composed }), func(s *suite) {
		here, there := s.process(), s.process(unrenewed)
		rival := s.Take(s.rival(there))
		s.IsHeld(s.lock(here))
		stats := s.sends(func() { s.IsHeld(s.lock(here)) })
		s.EqualValues(1, stats["evalsha"])
		s.Zero(stats["subscribe"])
		s.Release(rival)
	}},
	{"CancelledWaiterReturnsTheCauseAndLeavesNothing", nil, func(s *suite) {
		here, there := s.process(fixture.NoFallbackPoll), s.process()
		rival := s.Take(s.rival(there))
		first := s.Queue(s.lock(here))
		next := s.Queue(s.rival(here))
		first.GiveUp(fixture.ErrCallerLeft)
		err := first.Fails()
		s.ErrorIs(err, context.Canceled)
		s.ErrorIs(err, fixture.ErrCallerLeft)
		s.NotErrorIs(err, redlatch.ErrNotAcquired)
		var typed *redlatch.Error
		s.ErrorAs(err, &typed)
		s.Equal(s.wiring.Called(lockName), typed.Name)

		next.Waits()
		s.Release(rival)
		s.Release(next.Succeeds())
		s.nothingLeft()
	}},
	doneContext,
	{"WaiterOfAnotherProcessIsWokenByRelease", nil, func(s *suite) {
		here, there := s.process(), s.process(fixture.NoFallbackPoll)
		for range 5 {
			rival := s.Take(s.rival(here)) // its TTL is 30 s: longer than the patience of succeeds
			waiter := s.Queue(s.lock(there))
			waiter.Waits()
			s.Release(rival)
			s.Release(waiter.Succeeds())
		}
	}},
	// It lets the first of two waiters give up just when it is woken. However the race ends, the
	// lock goes on: to the first, or past it to the second.
	{"WaiterGetsWhatAnotherWaiterDidNotTake", nil, func(s *suite) {
		here, there := s.process(), s.process(fixture.NoFallbackPoll)
		for range s.rounds(25) {
			rival := s.Take(s.rival(here))
			first := s.Queue(s.lock(there))
			second := s.Queue(s.lock(there))
			go first.GiveUp(fixture.ErrCallerLeft)
			s.Release(rival)
			s.Within(first.Done, "a waiter that gives up")
			if first.Err == nil {
				s.Release(first.Hold)
			} else {
				s.ErrorIs(first.Err, fixture.ErrCallerLeft)
			}
			s.Release(second.Succeeds())
		}
		s.nothingLeft()
	}},
	{"EveryReleaseWakesOneOfManyProcesses", nil, func(s *suite) {
		const processes = 6
		holder := s.process()
		rival := s.Take(s.rival(holder))
		var calls []*fixture.Call
		for range processes {
			calls = append(calls, s.Queue(s.rival(s.process(fixture.NoFallbackPoll))))
		}
		s.Release(rival)
		ended := make(chan *fixture.Call, processes)
		for _, c := range calls {
			go func() {
				<-c.Done
				ended <- c
			}()
		}
		for range processes {
			s.Until(func() bool { return len(ended) > 0 }, "the next waiter's grant")
			c := <-ended
			s.Release(c.Succeeds())
		}
		s.nothingLeft()
	}},
	{"HotLockDoesNotSubscribeForEachAcquisition", both(both(counted, inTurn), lingers), func(s *suite) {
		for _, master := range s.deployment.masters { // which scripts are needed depends on who waits where
			fixture.LoadScripts(s.T, master)
		}
		here, there := s.process(), s.process(func(c *config.Config) { c.SubscriptionLinger = 10 * time.Minute })
		rounds := func(n int) {
			for range n {
				fixture.AwaitGrace()
				rival := s.Take(s.rival(here))
				waiter := s.Queue(s.lock(there))
				// A multi-lock that uses one script polls at first, and subscribes only if the lock
				// stays busy.
				if s.wiring.Listens {
					s.Until(func() bool { return len(s.deployment.Channels(s.T)) > 0 }, "the waiter's subscription")
				}
				s.Release(rival)
				s.Release(waiter.Succeeds())
			}
		}
		rounds(2)
		stats := s.sends(func() { rounds(10) })
		first := int64(0)
		if s.wiring.Composed {
			first = mostMembers // the waiter may have had to wait for one of its locks only now
		}
		s.LessOrEqual(stats["subscribe"], first)
		s.Zero(stats["unsubscribe"])
		s.Zero(stats["eval"])
	}},
	{"NoChannelStaysSubscribed", nil, func(s *suite) {
		linger := func(c *config.Config) { c.SubscriptionLinger = config.NoLinger }
		here, there := s.process(), s.process(linger)
		for _, name := range []string{"order:1", "order:2", "order:3"} {
			rival := s.Take(s.wiring.Rival(here, name))
			waiter := s.Queue(s.wiring.New(there, name))
			s.Release(rival)
			s.Release(waiter.Succeeds())
		}
		s.Until(func() bool { return len(s.deployment.Channels(s.T)) == 0 })
	}},
}

var doneContext = promise{"DoneContextBeatsAFreeLock", nil, func(s *suite) {
	p := s.process()
	dead, cancel := context.WithCancelCause(context.Background())
	cancel(fixture.ErrCallerLeft)
	s.sendsNothing(func() {
		for _, acquire := range acquires(s.lock(p)) {
			h, err := acquire(dead)
			s.ErrorIs(err, context.Canceled)
			s.ErrorIs(err, fixture.ErrCallerLeft)
			s.Nil(h)
		}
	})
	s.IsFree(s.rival(p))
	s.nothingLeft()
}}

var timedWaitPromises = []promise{
	{"WaitLimitEndsTheCallNotBeforeItsTime", nil, func(s *suite) {
		wait := fixture.Brief()
		here, there := s.process(), s.process()
		rival := s.Take(s.rival(there))
		for _, acquire := range acquires(s.lock(here)) {
			began := time.Now()
			h, err := acquire(context.Background(), redlatch.WithWait(wait))
			took := time.Since(began)
			s.ErrorIs(err, redlatch.ErrNotAcquired)
			s.Nil(h)
			s.GreaterOrEqual(took, wait)
			s.inTime(took, wait+slack)
		}
		s.Release(rival)
		s.nothingLeft()
	}},
	{"WaitOfZeroIsOneAttempt", nil, func(s *suite) {
		here, there := s.process(), s.process()
		rival := s.Take(s.rival(there))
		began := time.Now()
		for _, acquire := range acquires(s.lock(here)) {
			h, err := acquire(context.Background(), redlatch.WithWait(0))
			s.ErrorIs(err, redlatch.ErrNotAcquired)
			s.Nil(h)
		}
		s.inTime(time.Since(began), slack)
		s.Empty(s.deployment.Channels(s.T), "a single attempt subscribes to nothing")
		s.Release(rival)
		h, err := s.lock(here).Lock(context.Background(), redlatch.WithWait(0))
		s.NoError(err)
		s.Release(h)
	}},
	{"WaitLimitDoesNotBoundTheHold", nil, func(s *suite) {
		wait := fixture.Brief()
		p := s.process()
		hold := s.Take(s.lock(p), redlatch.WithWait(wait))
		late := s.Start(s.rival(p), redlatch.WithWait(2*wait))
		s.ErrorIs(late.Fails(), redlatch.ErrNotAcquired) // twice the wait has passed
		s.NoError(hold.Err())
		s.NoError(hold.Context().Err())
		s.Release(hold)
	}},
	{"DeadlineOfTheContextEndsTheWait", nil, func(s *suite) {
		here, there := s.process(), s.process()
		rival := s.Take(s.rival(there))
		ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
		defer cancel()
		began := time.Now()
		h, err := s.lock(here).Lock(ctx)
		s.ErrorIs(err, context.DeadlineExceeded)
		s.NotErrorIs(err, redlatch.ErrNotAcquired)
		s.Nil(h)
		s.inTime(time.Since(began), slack)
		s.Release(rival)
		s.nothingLeft()
	}},
	{"WaiterGetsTheLockOfACrashedHolder", nil, func(s *suite) {
		lease := fixture.Span(time.Second)
		here, there := s.process(), s.process(fixture.NoFallbackPoll)
		began := time.Now()
		hold := s.Take(s.rival(here), redlatch.WithLease(lease))
		waiter := s.Queue(s.lock(there))
		here.Close()
		s.ErrorIs(hold.Err(), redlatch.ErrClosed)
		s.Release(waiter.Succeeds())
		took := time.Since(began)
		s.GreaterOrEqual(took, lease-50*time.Millisecond, "a key is left to expire when its client closes")
		s.inTime(took, lease+slack)
	}},
	{"SubscriptionEndsWithItsWaiter", func(w Wiring) bool { return listens(w) && !lingers(w) }, func(s *suite) {
		here, there := s.process(), s.process(func(c *config.Config) { c.SubscriptionLinger = 10 * time.Minute })
		rival := s.Take(s.rival(here))
		waiter := s.Queue(s.lock(there))
		s.Until(func() bool { return len(s.deployment.Channels(s.T)) > 0 })
		waiter.GiveUp(errors.New("enough"))
		s.Error(waiter.Fails())
		s.Until(func() bool { return len(s.deployment.Channels(s.T)) == 0 })
		s.Release(rival)
	}},
	{"SubscriptionOutlivesItsWaiterByItsLinger", both(listens, lingers), func(s *suite) {
		linger := func(c *config.Config) { c.SubscriptionLinger = 500 * time.Millisecond }
		here, there := s.process(), s.process(linger)
		rival := s.Take(s.rival(here))
		waiter := s.Queue(s.lock(there))
		s.Until(func() bool { return len(s.deployment.Channels(s.T)) > 0 })
		waiter.GiveUp(errors.New("enough"))
		s.Error(waiter.Fails())
		time.Sleep(50 * time.Millisecond) // an UNSUBSCRIBE would have arrived
		s.NotEmpty(s.deployment.Channels(s.T))
		s.Until(func() bool { return len(s.deployment.Channels(s.T)) == 0 })
		s.Release(rival)
	}},
}

// mostMembers is of how many locks a composed one under test is made at most, far fewer than the
// rounds of keepsSubscribed.
const mostMembers = 3
