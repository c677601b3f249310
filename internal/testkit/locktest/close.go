package locktest

import (
	"context"
	"sync"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

var closePromises = []promise{
	{"CloseEndsWaitersAndHoldsAndLeavesTheKeys", nil, func(s *suite) {
		here, there := s.process(), s.process(fixture.NoFallbackPoll)
		hold := s.Take(s.lock(here))
		foreign := s.Take(s.wiring.Rival(there, "another"))
		front := s.Queue(s.wiring.New(here, "another"))
		behind := s.Queue(s.wiring.New(here, "another"))
		here.Close()

		s.ErrorIs(front.Fails(), redlatch.ErrClosed)
		s.ErrorIs(behind.Fails(), redlatch.ErrClosed)
		s.IsLost(hold, redlatch.ErrClosed)
		s.NotErrorIs(hold.Err(), redlatch.ErrLost)
		s.IsHeld(s.rival(there)) // nobody can tell whether the work has stopped
		s.Release(foreign)
	}},
	{"ClosedClientRefusesEveryCall", nil, func(s *suite) {
		p := s.process()
		lock := s.lock(p)
		hold := s.Take(lock)
		p.Close()
		for _, opts := range [][]redlatch.AcquireOption{nil, {redlatch.WithWait(time.Minute)}} {
			_, err := lock.Lock(context.Background(), opts...)
			s.ErrorIs(err, redlatch.ErrClosed)
			_, err = lock.TryLock(context.Background(), opts...)
			s.ErrorIs(err, redlatch.ErrClosed)
		}
		_, err := lock.Lock(hold.Context())
		s.Error(err)
		_, err = lock.Lock(redlatch.WithOwner(context.Background(), hold.Owner()))
		s.ErrorIs(err, redlatch.ErrClosed)
		s.ErrorIs(hold.Extend(context.Background(), time.Minute), redlatch.ErrClosed)
		for range 2 {
			s.ErrorIs(hold.Unlock(context.Background()), redlatch.ErrClosed)
		}
	}},
	{"CloseCanBeCalledAgainAndAtOnce", nil, func(s *suite) {
		p := s.process()
		s.Take(s.lock(p))
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(p.Close)
		}
		s.finishes(&wg, "eight calls of Close")
		p.Close()
		for _, c := range p.Clients {
			s.NoError(c.Shutdown(context.Background()))
		}
	}},
	{"ShutdownWaitsForTheHolds", nil, func(s *suite) {
		here, there := s.process(), s.process()
		hold := s.Take(s.lock(here))
		result := shutdown(context.Background(), here)
		s.refusesNew(here)
		s.NoError(hold.Err())
		s.NoError(hold.Context().Err())
		s.IsHeld(s.rival(there))
		s.Empty(result)
		s.Release(hold)
		s.NoError(s.awaitError(result))
		s.IsFree(s.rival(there))
		s.nothingLeft()
	}},
	{"ShutdownEndsWaitersAndAdmitsNobody", nil, func(s *suite) {
		here, there := s.process(), s.process()
		rival := s.Take(s.rival(there))
		front := s.Queue(s.lock(here))
		behind := s.Queue(s.lock(here))
		result := shutdown(context.Background(), here)
		s.ErrorIs(front.Fails(), redlatch.ErrClosed)
		s.ErrorIs(behind.Fails(), redlatch.ErrClosed)
		s.NoError(s.awaitError(result))
		s.Release(rival)
		s.nothingLeft()
	}},
	{"ShutdownLetsAHolderEnterAgain", reentrant, func(s *suite) {
		p := s.process()
		hold := s.Take(s.lock(p))
		result := shutdown(context.Background(), p)
		s.refusesNew(p)
		inner := s.TakeAs(hold.Context(), s.lock(p))
		s.Release(inner)
		s.Empty(result)
		s.Release(hold)
		s.NoError(s.awaitError(result))
		s.nothingLeft()
	}},
	{"ShutdownEndsWithItsContext", nil, func(s *suite) {
		here, there := s.process(), s.process()
		hold := s.Take(s.lock(here))
		ctx, cancel := context.WithCancelCause(context.Background())
		result := shutdown(ctx, here)
		s.refusesNew(here)
		cancel(fixture.ErrCallerLeft)
		err := s.awaitError(result)
		s.ErrorIs(err, context.Canceled)
		s.ErrorIs(err, fixture.ErrCallerLeft)
		s.Regexp(`with [1-9]\d* holds? `, err.Error()) // a hold of each member, where there are several
		s.IsLost(hold, redlatch.ErrClosed)
		s.IsHeld(s.rival(there))
	}},
}

var timedClosePromises = []promise{
	{"CloseFreesTheLockOfWorkThatStopsInTime", nil, func(s *suite) {
		here, there := s.process(), s.process()
		work := s.startWork(context.Background(), here, 300*time.Millisecond)
		s.closeAtOnce(here)
		s.IsFree(s.rival(there))
		s.ErrorIs(work.Ends(), redlatch.ErrClosed)
		s.ErrorIs(work.Err, redlatch.ErrLost)
		s.nothingLeft()
	}},
	{"CloseLeavesTheLockOfWorkThatGoesOn", nil, func(s *suite) {
		here, there := s.process(), s.process()
		work := s.startWork(context.Background(), here, 3*time.Second)
		s.closeAtOnce(here)
		work.Waits()
		s.IsHeld(s.rival(there))
		s.ErrorIs(work.Ends(), redlatch.ErrLost)
	}},
	{"CloseLeavesTheLockIfOnlyInnerWorkStops", reentrant, func(s *suite) {
		here, there := s.process(), s.process()
		work := s.startWork(s.Take(s.lock(here)).Context(), here, 0)
		s.closeAtOnce(here)
		s.ErrorIs(work.Ends(), redlatch.ErrLost)
		s.IsHeld(s.rival(there))
	}},
	{"ShutdownDoesNotWaitForWhatIsLost", nil, func(s *suite) {
		p := s.process(func(c *config.Config) { c.LockWatchdogTimeout = time.Hour })
		s.Take(s.lock(p), redlatch.WithLease(fixture.Span(200*time.Millisecond))) // and never released
		s.NoError(s.awaitError(shutdown(context.Background(), p)))
	}},
}

// startWork starts work under the lock. The work returns toStop after its context has ended.
func (s *suite) startWork(ctx context.Context, p *Process, toStop time.Duration) *fixture.Call {
	begun := make(chan struct{})
	work := fixture.Go(s.T, func() error {
		return redlatch.Do(ctx, s.lock(p), func(ctx context.Context) error {
			close(begun)
			<-ctx.Done()
			time.Sleep(toStop)
			return nil
		})
	})
	s.Within(begun, "the beginning of the work")
	return work
}

// closeAtOnce closes the clients side by side: a red hold outlives the first of them.
func (s *suite) closeAtOnce(p *Process) {
	var wg sync.WaitGroup
	for _, c := range p.Clients {
		wg.Go(func() { _ = c.Close() })
	}
	s.finishes(&wg, "Close")
}

// shutdown shuts all clients of a process down, and returns the first error.
func shutdown(ctx context.Context, p *Process) <-chan error {
	result := make(chan error, 1)
	go func() {
		var first error
		for _, c := range p.Clients {
			err := c.Shutdown(ctx)
			if first == nil {
				first = err
			}
		}
		result <- first
	}()
	return result
}

// awaitError waits for the end of a call in the background.
func (s *suite) awaitError(result <-chan error) error {
	s.Helper()
	fixture.Until(s.T, func() bool { return len(result) > 0 }, "the end of a call")
	return <-result
}

// refusesNew waits until a process that shuts down admits nobody.
func (s *suite) refusesNew(p *Process) {
	s.Helper()
	s.Until(func() bool {
		h, err := s.wiring.New(p, "a new one").TryLock(context.Background())
		if err == nil {
			s.NoError(h.Unlock(context.Background()))
			return false
		}
		s.ErrorIs(err, redlatch.ErrClosed)
		return true
	})
}
