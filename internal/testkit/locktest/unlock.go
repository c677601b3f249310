package locktest

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

var unlockPromises = []promise{
	secondUnlock,
	{"OneOfManyUnlocksReleases", nil, func(s *suite) {
		p := s.process()
		hold := s.Take(s.lock(p))
		var released, refused atomic.Int32
		var wg sync.WaitGroup
		for range 16 {
			wg.Go(func() {
				if hold.Unlock(context.Background()) == nil {
					released.Add(1)
				} else {
					refused.Add(1)
				}
			})
		}
		s.finishes(&wg, "16 calls of Unlock")
		s.EqualValues(1, released.Load())
		s.EqualValues(15, refused.Load())
		s.IsFree(s.rival(p))
	}},
	{"UnlockFreesAlsoWithDeadContext", nil, func(s *suite) {
		here, there := s.process(), s.process()
		hold := s.Take(s.lock(here))
		dead, cancel := context.WithCancel(context.Background())
		cancel()
		s.releasedAfterItsEnd(dead, hold, s.rival(there))
		s.nothingLeft()
	}},
	{"ReleasedHoldSaysSo", nil, func(s *suite) {
		p := s.process()
		before := time.Now()
		hold := s.Take(s.lock(p))
		s.NoError(hold.Err())
		s.NoError(hold.Context().Err())
		s.True(hold.ValidUntil().After(before))
		s.Release(hold)

		s.ErrorIs(hold.Err(), redlatch.ErrNotHeld)
		s.Within(hold.Context().Done(), "the end of a released hold's context")
		s.ErrorIs(context.Cause(hold.Context()), redlatch.ErrNotHeld)
		s.ErrorIs(hold.Context().Err(), context.Canceled)
		s.Zero(hold.ValidUntil())
		s.ErrorIs(hold.Extend(context.Background(), time.Minute), redlatch.ErrNotHeld)
		select {
		case <-hold.Lost():
			s.Fail("Lost is closed after a release")
		default:
		}
	}},
	uncontendedPair,
}

var secondUnlock = promise{"SecondUnlockIsErrNotHeldAndSendsNothing", nil, func(s *suite) {
	p := s.process(unrenewed)
	hold := s.Take(s.lock(p))
	s.Release(hold)
	rival := s.Take(s.rival(p))
	s.sendsNothing(func() {
		s.ErrorIs(hold.Unlock(context.Background()), redlatch.ErrNotHeld)
		s.ErrorIs(hold.Unlock(context.Background()), redlatch.ErrNotHeld)
	})
	s.IsHeld(s.lock(p))
	s.Release(rival)
}}

var uncontendedPair = promise{"UncontendedPairCostsTwoScripts", both(counted, func(w Wiring) bool { return !w.Composed }), func(s *suite) {
	p := s.process()
	s.Release(s.Take(s.lock(p))) // the server has both scripts now
	var stats map[string]int64
	s.Until(func() bool { // on the real clock, the counting can begin between a SET and its WAIT
		fixture.AwaitGrace()
		stats = s.sends(func() {
			hold, err := s.lock(p).Lock(context.Background())
			s.NoError(err)
			s.NoError(hold.Unlock(context.Background()))
		})
		s.EqualValues(2, stats["evalsha"])
		asked := stats["set"] // a moment after a release its client asks whether a replica has it, with a SET and a WAIT
		if s.wiring.Shared {
			asked-- // a reader's own
		}
		if s.wiring.Topology.virtual {
			s.Equal(s.acknowledgements(), stats["wait"], "one WAIT for the acquisition, and none for the release")
		}
		// A count can also meet the INFO of the second connection, which is made in the background.
		return stats["wait"] <= s.acknowledgements()+asked && stats["info"] <= s.acknowledgements()*(1+asked)
	}, "replicas are to acknowledge the acquisition, and nothing else")
	s.GreaterOrEqual(stats["wait"], s.acknowledgements())
	for _, name := range []string{"eval", "script|load", "subscribe", "ssubscribe", "unsubscribe", "multi"} {
		s.Zero(stats[name], name)
	}
	if s.wiring.Topology.virtual { // on the real clock, an idle connection can be tried at any time
		s.Zero(stats["ping"])
	}
}}

var timedUnlockPromises = []promise{
	{"NoRecordIsLeftOneRoundAfterTheLastRelease", nil, func(s *suite) {
		here, there := s.process(), s.process()
		hold := s.Take(s.lock(here))
		waiter := s.Queue(s.rival(there))
		s.Until(func() bool { return len(s.records()) > 0 }, "a lasting hold has no record")
		s.Release(hold)
		hold = waiter.Succeeds()
		time.Sleep(2*recordRound + slack)
		s.NotEmpty(s.records())
		s.Release(hold)
		time.Sleep(recordRound + slack)
		s.Empty(s.records())
	}},
	{"UnlockOfAnExpiredHoldLeavesTheNextHolderAlone", nil, func(s *suite) {
		here, there := s.process(), s.process()
		hold := s.Take(s.lock(here), redlatch.WithLease(fixture.Span(200*time.Millisecond)))
		next := s.Take(s.rival(there))
		s.Within(hold.Lost(), "the news that a lease is over")
		err := hold.Unlock(context.Background())
		s.ErrorIs(err, redlatch.ErrLost)
		s.NotErrorIs(err, redlatch.ErrNotHeld)
		s.IsHeld(s.lock(here))
		s.NoError(next.Extend(context.Background(), time.Minute)) // it is there for its holder
		s.ErrorIs(hold.Unlock(context.Background()), redlatch.ErrNotHeld)
		s.Release(next)
		s.nothingLeft()
	}},
}

// acknowledgements is how many WAITs a single acquisition costs.
func (s *suite) acknowledgements() int64 {
	if s.wiring.Topology.Replicates {
		return 1
	}
	return 0
}

// releasedAfterItsEnd checks that Unlock frees the lock also with a context that has ended. Such a
// call waits for a moment only, and the server can take longer.
func (s *suite) releasedAfterItsEnd(dead context.Context, hold *redlatch.Hold, rival redlatch.Locker) {
	if err := hold.Unlock(dead); err != nil {
		s.ErrorIs(err, redlatch.ErrUnavailable)
	}
	s.Release(s.Take(rival))
}
