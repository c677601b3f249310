package periodic_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/periodic"
)

// The first pod starts long after a due time, and marks that time. It sends two queries at its
// start, reads three marks, and then takes and releases one.
func TestOneErrorAtALateStartCostsNoRun(t *testing.T) {
	t.Parallel()
	for failing := range int32(7) {
		t.Run(fmt.Sprint("script ", failing), func(t *testing.T) {
			t.Parallel()
			virtual(t, func(t *testing.T) {
				server := redistest.Start(t)
				fixture.LoadScripts(t, &server.Endpoint)
				relay := redistest.NewRelay(t, server)
				var sent atomic.Int32
				relay.OnRequest(func(cmd []string) redistest.Action {
					if redistest.SendsScript(name)(cmd) && sent.Add(1) == failing+1 {
						return redistest.AnswerError("BUSY Redis is busy running a script")
					}
					return redistest.Pass()
				})
				f := newFleet(t, config.Single(relay.URL()))
				f.schedule, f.options = periodic.Every(time.Hour), nil
				f.lives("30m")
				require.Greater(t, sent.Load(), failing)
				f.lives("1h1m")
				f.requireRuns("01:00 finished")
			})
		})
	}
}
