package locktest

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

var exclusionPromises = []promise{
	{"HolderKeepsOthersOfItsProcessOut", nil, func(s *suite) {
		p := s.process()
		hold := s.Take(s.lock(p))
		s.IsHeld(s.rival(p))
		if exclusive(s.wiring) {
			s.IsHeld(s.lock(p)) // the same handle or another: a goroutine is no owner
		}
		s.Release(hold)
		s.IsFree(s.rival(p))
		s.nothingLeft()
	}},
	{"HolderKeepsOtherProcessesOut", nil, func(s *suite) {
		here, there := s.process(), s.process()
		hold := s.Take(s.lock(here))
		s.IsHeld(s.rival(there))
		s.Release(hold)

		rival := s.Take(s.rival(there))
		s.IsHeld(s.lock(here))
		s.Release(rival)
		s.IsFree(s.lock(here))
		s.nothingLeft()
	}},
	{"SharedHoldersStandSideBySide", func(w Wiring) bool { return w.Shared }, func(s *suite) {
		here, there := s.process(), s.process()
		first := s.Take(s.lock(here))
		second := s.Take(s.lock(here))
		third := s.Take(s.lock(there))
		s.Release(first, second)
		s.IsHeld(s.rival(here))
		s.Release(third)
		s.IsFree(s.rival(here))
	}},
	{"ManyClientsCountWithoutLoss", nil, func(s *suite) {
		clients, rounds := 16, 100
		switch {
		case s.wiring.Topology.frugal():
			clients, rounds = 4, 20
		case !full:
			clients, rounds = 6, 20
		}
		section := &section{suite: s}
		var wg sync.WaitGroup
		for range clients {
			p := s.process(fixture.NoFallbackPoll) // a lost wake-up would be a standstill
			wg.Go(func() { section.run(p, rounds) })
		}
		s.finishes(&wg, "many clients with many rounds each")
		section.verify(clients * rounds)
	}},
	{"ManyGoroutinesOfOneClientCount", nil, func(s *suite) {
		goroutines, rounds := 32, 15
		switch {
		case s.wiring.Topology.frugal():
			goroutines, rounds = 8, 5
		case !full:
			goroutines, rounds = 24, 6
		}
		section, p := &section{suite: s}, s.process(fixture.NoFallbackPoll)
		var wg sync.WaitGroup
		for range goroutines {
			wg.Go(func() { section.run(p, rounds) })
		}
		s.finishes(&wg, "many goroutines with many rounds each")
		section.verify(goroutines * rounds)
	}},
}

// section is what must not be entered by two at the same time. It counts in a way that loses counts
// if it is.
type section struct {
	suite    *suite
	locks    atomic.Int32 // holders of the lock under test, inside now
	rivals   atomic.Int32
	counter  atomic.Int64
	overlaps atomic.Int32
}

// run goes through the section so many times, as a rival and under the lock under test in turn.
func (c *section) run(p *Process, rounds int) {
	s := c.suite
	for i := range rounds {
		l, enter := s.rival(p), c.asRival
		if i%2 == 0 && s.wiring.Shared {
			l, enter = s.lock(p), c.asReader
		}
		err := redlatch.Do(s.T.Context(), l, func(context.Context) error {
			enter()
			return nil
		})
		if err != nil {
			s.T.Errorf("round %d: %v", i, err)
			return
		}
	}
}

func (c *section) asRival() {
	if c.rivals.Add(1) > 1 || c.locks.Load() > 0 {
		c.overlaps.Add(1)
	}
	c.count()
	c.rivals.Add(-1)
}

func (c *section) asReader() {
	c.locks.Add(1)
	if c.rivals.Load() > 0 {
		c.overlaps.Add(1)
	}
	c.counter.Add(1)
	c.locks.Add(-1)
}

// count adds one, with room for others to come between reading and writing.
func (c *section) count() {
	n := c.counter.Load()
	runtime.Gosched()
	c.counter.Store(n + 1)
}

func (c *section) verify(want int) {
	s := c.suite
	s.Zero(c.overlaps.Load(), "times that two were inside")
	s.EqualValues(want, c.counter.Load())
	s.nothingLeft()
}
