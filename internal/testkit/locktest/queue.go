package locktest

import (
	"context"
	"sync"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

var queuePromises = []promise{
	// When a multi-lock has joined the queue of its first member can't be seen from outside.
	{"WaitersOfOneProcessAreServedInOrder", func(w Wiring) bool {
		return exclusive(w) && ordered(w) && !w.Composed
	}, func(s *suite) {
		const waiters = 10
		for _, handOff := range []int{config.DefaultHandOffLimit, config.NoHandOff} {
			p := s.process(func(c *config.Config) { c.HandOffLimit, c.HandOffWindow = handOff, time.Minute })
			hold := s.Take(s.rival(p))
			var mu sync.Mutex
			var order []int
			var wg sync.WaitGroup
			for i := range waiters {
				c := s.Queue(s.lock(p))
				s.stands(p, i+1)
				wg.Go(func() {
					<-c.Done
					if c.Err != nil {
						s.T.Errorf("waiter %d: %v", i, c.Err)
						return
					}
					mu.Lock()
					order = append(order, i)
					mu.Unlock()
					if err := c.Hold.Unlock(context.Background()); err != nil {
						s.T.Errorf("waiter %d: %v", i, err)
					}
				})
			}
			s.Release(hold)
			s.finishes(&wg, "ten waiters one after the other")
			s.IsIncreasing(order)
			s.Len(order, waiters)
			s.nothingLeft()
		}
	}},
	{"QueuedWaitersCostRedisNothing", both(counted, inTurn), func(s *suite) {
		p := s.process(fixture.NoFallbackPoll, unrenewed)
		hold := s.Take(s.rival(p))
		first := s.Queue(s.lock(p), redlatch.WithWait(time.Minute))
		if s.wiring.Listens {
			s.Until(func() bool { return len(s.deployment.Channels(s.T)) > 0 })
		}
		var queued []*fixture.Call
		stats := s.sends(func() {
			for range 20 {
				queued = append(queued, s.Queue(s.lock(p)))
			}
		})
		if s.wiring.Listens {
			s.LessOrEqual(stats["evalsha"], int64(1), "the first of them asks once more when it has subscribed")
			s.Zero(stats["subscribe"])
		}
		for _, c := range queued {
			c.GiveUp(fixture.ErrCallerLeft)
			s.ErrorIs(c.Fails(), fixture.ErrCallerLeft)
		}
		s.Release(hold)
		s.Release(first.Succeeds())
	}},
	{"WaiterThatLeavesTheQueueKeepsNobodyBack", nil, func(s *suite) {
		here, there := s.process(), s.process()
		hold := s.Take(s.rival(there))
		first := s.Queue(s.rival(here))
		s.stands(here, 1)
		middle := s.Queue(s.lock(here))
		last := s.Queue(s.rival(here))
		middle.GiveUp(fixture.ErrCallerLeft)
		s.ErrorIs(middle.Fails(), fixture.ErrCallerLeft)
		s.Release(hold)
		// The last one can come first. For a multi-lock, Queue returns before a member is asked.
		if s.wiring.Unordered || s.wiring.Composed {
			select {
			case <-first.Done:
			case <-last.Done:
				first, last = last, first
			case <-time.After(patience): // told by what follows
			}
		}
		s.Release(first.Succeeds())
		s.Release(last.Succeeds())
		s.nothingLeft()
	}},
}

var timedQueuePromises = []promise{
	{"WaitLimitCountsInTheQueueToo", nil, func(s *suite) {
		wait := fixture.Brief()
		here, there := s.process(), s.process()
		hold := s.Take(s.rival(there))
		front := s.Queue(s.lock(here))
		behind := s.Start(s.lock(here), redlatch.WithWait(wait))
		s.ErrorIs(behind.Fails(), redlatch.ErrNotAcquired)
		s.GreaterOrEqual(behind.Took, wait)
		s.inTime(behind.Took, wait+slack)
		s.Release(hold)
		s.Release(front.Succeeds())
	}},
}

// stands waits until so many stand in Redis's queue, where it keeps one and the lock can tell.
func (s *suite) stands(p *Process, waiters int) {
	s.Helper()
	if !s.wiring.Together || s.wiring.Shared || s.wiring.Composed {
		return
	}
	s.Until(func() bool {
		view, err := s.handle(p).Inspect(context.Background())
		s.NoError(err)
		return len(view.Queue) >= waiters
	})
}
