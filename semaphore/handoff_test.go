package semaphore_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/semaphore"
)

type handOffCount struct{ atomic.Int32 }

func (c *handOffCount) Observe(e redlatch.Event) {
	if e.Kind == redlatch.EventHandedOff {
		c.Add(1)
	}
}

func TestPermitsAreHandedOffWithinTheirBounds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		limit        int
		work, margin time.Duration
		handOffs     int32
	}{
		"up to the limit in a short turn": {1, 0, 0, 2},
		"up to the limit in a longer one": {1, 5 * time.Millisecond, 0, 2},
		"not with NoHandOff":              {config.NoHandOff, 0, 0, 0},
		"not with little trust":           {1, 0, 12 * time.Second, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(time.Minute) }) // for the goroutines of closed connections
			var handOffs handOffCount
			client := redlatchtest.New(t).Open(config.Config{HandOffLimit: c.limit}, redlatch.WithObserver(&handOffs))
			permits := semaphore.NewExpirable(client, fixture.LockName, semaphore.Total(1), semaphore.ClockMargin(c.margin))
			var callers sync.WaitGroup
			for range 5 {
				callers.Go(func() {
					if hold, err := permits.Lock(t.Context()); assert.NoError(t, err) {
						time.Sleep(c.work + time.Microsecond)
						assert.NoError(t, hold.Unlock(t.Context()))
					}
				})
			}
			callers.Wait()
			time.Sleep(time.Second) // events are delivered in the background
			require.Equal(t, c.handOffs, handOffs.Load(), name)
		})
	}
}
