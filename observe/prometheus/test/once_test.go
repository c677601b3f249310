//go:build extras

package alerts_test

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/periodic"
)

// amongOthers runs a program in the service and in two further processes, in place of the calls.
func amongOthers(s *service, program func(*redlatch.Client)) {
	s.program = program
	for range 2 {
		c := fixture.Client(s.t, s.cfg, nil)
		s.running.Go(func() { program(c) })
	}
}

func scheduledJob(attempts int) func(*service) {
	return func(s *service) {
		s.work = 2 * time.Second
		amongOthers(s, func(c *redlatch.Client) {
			job := periodic.New(c, "job", periodic.Every(5*time.Second), periodic.WithAttempts(attempts))
			assert.ErrorIs(s.t, job.Run(s.life, s.doWork), context.Canceled)
		})
	}
}

// cache has one value, which is read ten times a second in each process, and lasts for 3 s.
func cache(s *service) {
	s.work = 300 * ms
	var expires atomic.Int64
	get := func(context.Context) (int, bool, error) { return 1, time.Now().UnixNano() < expires.Load(), nil }
	build := func(ctx context.Context) (int, error) {
		defer func() { expires.Store(time.Now().Add(3 * time.Second).UnixNano()) }()
		return 1, s.doWork(ctx)
	}
	amongOthers(s, func(c *redlatch.Client) {
		group := flight.NewGroup[int](c, "price:", time.Minute)
		for ; s.life.Err() == nil; time.Sleep(100 * ms) {
			_, err := group.Do(context.Background(), "tea", get, build)
			assert.NoError(s.t, err)
		}
	})
}
