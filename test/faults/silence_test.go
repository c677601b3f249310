package faults_test

import (
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// A proxy that lets connections in and loses the answers leaves a request in doubt for each call.
func TestRequestsInDoubtDoNotFillTheLog(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const calls = 1000
		relay, logs := redistest.NewRelay(t, redistest.Start(t)), &fixture.LogBuffer{}
		cfg := config.Config{Servers: config.Single(relay.URL())}
		c := fixture.Client(t, cfg, []func(*config.Config){fixture.NoRetry, fixture.Watchdog(fixture.ShortWatchdog())}, logs.Option())
		relay.OnRequest(func(cmd []string) redistest.Action {
			if redistest.SendsScript()(cmd) {
				return redistest.SwallowRequest()
			}
			return redistest.Pass()
		})
		var all sync.WaitGroup
		for i := range calls {
			all.Go(func() {
				_, err := rlock.New(c, "order:"+strconv.Itoa(i)).TryLock(t.Context())
				require.Error(t, err)
			})
		}
		time.Sleep(fixture.Span(100 * time.Millisecond))
		relay.Down()
		all.Wait()
		require.NoError(t, c.Shutdown(t.Context())) // it gives up when the leases are over
		fixture.Until(t, func() bool { return logs.Count("did not report the outcome of more requests") > 0 }, "all are logged")
		require.LessOrEqual(t, logs.Count("did not report a request's outcome"), 150)
	})
}
