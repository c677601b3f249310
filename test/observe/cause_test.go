package observe_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// One CauseOutage every two minutes is enough for a critical alert.
func TestServerThatAnswersLateIsNoOutage(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, c := range map[string]struct{ roundTrip, pause, deadlineStep time.Duration }{
		"calls wait for the clean-up of earlier calls": {200 * ms, 70 * ms, 50 * ms},
		"the client replaces an idle connection":       {1200 * ms, 20 * time.Second, 300 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				relay := redistest.NewRelay(t, redistest.Start(t))
				events := make(fixture.Events, 1000)
				client := fixture.Client(t, config.Config{Servers: config.Single(relay.URL())}, nil, redlatch.WithObserver(events))
				lock := rlock.New(client, "order")
				relay.RoundTrip(c.roundTrip)
				var calls sync.WaitGroup
				for i := range 60 {
					calls.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), time.Duration(1+i%6)*c.deadlineStep)
						defer cancel()
						// The events have the result.
						_ = redlatch.Run(ctx, lock, func(context.Context) error { return nil }, redlatch.WithWait(0))
					})
					time.Sleep(c.pause)
				}
				calls.Wait()
				synctest.Wait()
				failures := make(map[redlatch.Cause]error)
				for len(events) > 0 {
					e := <-events
					failures[e.Cause] = e.Err
				}
				require.Error(t, failures[redlatch.CauseSlowServer])
				require.NoError(t, failures[redlatch.CauseOutage])
			})
		})
	}
}
