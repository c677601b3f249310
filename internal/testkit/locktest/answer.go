package locktest

import (
	"context"
	"slices"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

var answersOfARunningServer = []promise{
	{"GrantAfterItsLeaseIsAnOutage", nil, grantAfterItsLease},
	{"SlowServerIsNoOtherOwner", nil, slowServerIsNoOtherOwner},
	{"ShortestWaitTellsFreeFromHeld", nil, shortestWaitTellsFreeFromHeld},
	{"WaiterThatCannotSubscribeGetsTheFreeLock", nil, waiterThatCannotSubscribe},
	{"UnconfirmedReleaseIsNoOtherOwner", nil, unconfirmedReleaseIsNoOtherOwner},
	{"SingleAttemptOfALazyClientConnectsOnce", nil, singleAttemptOfALazyClient},
	{"NotAcquired_NamesTheWaitLimit", nil, notAcquiredNamesTheWaitLimit},
	{"RefusalIsToldFromAnOutage", nil, refusalIsToldFromAnOutage},
}

// answerPromises say that each error means one thing. They need the topology relayed.
func answerPromises() []promise {
	promises := slices.Clone(answersOfARunningServer)
	for way, begin := range outages {
		promises = append(promises,
			promise{"OutageIsNoOtherOwner/" + way, nil, func(s *suite) { outageIsNoOtherOwner(s, begin) }},
			promise{"OutageOutdatesARefusal/" + way, nil, func(s *suite) { outageOutdatesARefusal(s, begin) }})
	}
	return promises
}

func longTimeout(c *config.Config) { c.Timeout = 20 * time.Second }

// Calls end before the one that asks for them, and after it.
func outageIsNoOtherOwner(s *suite, begin func(*suite) func()) {
	lock := s.lock(s.process(longTimeout))
	s.IsFree(lock)
	end := begin(s)
	defer end()
	var calls []*fixture.Call
	for _, wait := range []time.Duration{2 * time.Second, 1, 100 * time.Millisecond, 2 * time.Second, 3 * time.Second} {
		calls = append(calls, s.Start(lock, redlatch.WithWait(wait)))
		time.Sleep(time.Millisecond)
	}
	for _, call := range calls {
		s.isOutage(call.Ends())
		s.NotErrorIs(call.Err, redlatch.ErrRefused)
	}
}

// The lease of the other owner ends during the outage.
func outageOutdatesARefusal(s *suite, begin func(*suite) func()) {
	lock := s.lock(s.process(longTimeout))
	s.Take(s.rival(s.process()), redlatch.WithLease(time.Second))
	first := s.Start(lock, redlatch.WithWait(3*time.Second))
	time.Sleep(100 * time.Millisecond)
	second := s.Start(lock, redlatch.WithWait(2500*time.Millisecond))
	time.Sleep(100 * time.Millisecond)
	end := begin(s)
	defer end()
	s.isOutage(second.Ends())
	s.isOutage(first.Ends())
}

func grantAfterItsLease(s *suite) {
	lock := s.lock(s.process(fixture.NoRetry))
	s.IsFree(lock)
	s.deployment.relay.Delay(0, 200*time.Millisecond)
	for _, acquire := range acquires(lock) {
		_, err := acquire(context.Background(), redlatch.WithLease(100*time.Millisecond))
		s.isOutage(err)
		s.ErrorContains(err, "use a longer")
	}
}

func slowServerIsNoOtherOwner(s *suite) {
	lock := s.lock(s.process())
	s.IsFree(lock)
	s.deployment.relay.Delay(0, 200*time.Millisecond)
	for wait := 100 * time.Millisecond; wait < 700*time.Millisecond; wait += 170 * time.Millisecond {
		if hold, err := lock.Lock(context.Background(), redlatch.WithWait(wait), redlatch.WithLease(time.Minute)); err != nil {
			s.isOutage(err)
		} else {
			s.Release(hold)
		}
	}
}

// The limit ends before the answer to the first call, which asks for the second one too.
func shortestWaitTellsFreeFromHeld(s *suite) {
	lock, rival := s.lock(s.process()), s.rival(s.process())
	s.IsFree(lock)
	s.deployment.relay.Delay(0, time.Millisecond)
	s.Release(s.Take(lock, redlatch.WithWait(1)))
	s.Take(rival)
	for _, call := range []*fixture.Call{s.Start(lock, redlatch.WithWait(1)), s.Start(lock, redlatch.WithWait(1))} {
		s.ErrorIs(call.Ends(), redlatch.ErrNotAcquired)
		s.NotErrorIs(call.Err, redlatch.ErrUnavailable)
	}
}

func waiterThatCannotSubscribe(s *suite) {
	lock, rival := s.lock(s.process(fixture.NoFallbackPoll)), s.rival(s.process())
	s.deployment.relay.Drain()
	for _, wait := range []time.Duration{time.Minute, 380 * time.Millisecond} {
		hold := s.Take(rival, redlatch.WithLease(time.Hour))
		waiter := s.Start(lock, redlatch.WithWait(wait))
		time.Sleep(100 * time.Millisecond)
		s.Release(hold)
		fixture.WithinLimit(s.T, time.Second, waiter.Done, "the free lock")
		s.Release(waiter.Succeeds())
	}
}

func unconfirmedReleaseIsNoOtherOwner(s *suite) {
	p := s.process(fixture.NoRetry)
	hold := s.Take(s.rival(p))
	end := s.refuseScripts("LOADING Redis is loading the dataset in memory")
	err := hold.Unlock(context.Background())
	s.isOutage(err)
	s.NotContains(err.Error(), "released")
	end()
	hold, err = s.lock(p).Lock(context.Background(), redlatch.WithWait(time.Millisecond))
	if err != nil {
		s.isOutage(err)
	} else {
		s.Release(hold)
	}
	hold, err = s.lock(p).TryLock(context.Background())
	s.NoError(err)
	s.Release(hold)
}

func refusalIsToldFromAnOutage(s *suite) {
	for words, check := range map[string]func(err, target error, words ...any){
		"NOPERM this user has no permissions to run the 'evalsha' command": s.ErrorIs,
		"ERR unknown command 'evalsha'":                                    s.ErrorIs,
		"OOM command not allowed when used memory > 'maxmemory'.":          s.NotErrorIs,
	} {
		lock := s.lock(s.process())
		end := s.refuseScripts(words)
		for _, acquire := range acquires(lock) {
			_, err := acquire(context.Background())
			s.isOutage(err)
			check(err, redlatch.ErrRefused, words)
		}
		end()
	}
}

func singleAttemptOfALazyClient(s *suite) {
	s.deployment.relay.Down()
	lock := s.lock(s.process(func(c *config.Config) { c.LazyOpen = true }))
	for _, pause := range []time.Duration{0, time.Minute, 100 * time.Millisecond} {
		began := time.Now()
		_, err := lock.TryLock(context.Background())
		s.isOutage(err)
		s.inTime(time.Since(began), time.Millisecond)
		time.Sleep(pause)
	}
	s.deployment.relay.Up(s.T)
	hold, err := lock.TryLock(context.Background())
	s.NoError(err)
	s.Release(hold)
}
