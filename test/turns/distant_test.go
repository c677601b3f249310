package turns_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/redlatchtest"
)

// holdInTurn keeps a lock busy with holds of equal length.
func holdInTurn(t *testing.T, lock redlatch.Locker, work time.Duration) (stop func()) {
	return background(t, 2, func(ctx context.Context, _ int) {
		for ctx.Err() == nil {
			assert.NoError(t, redlatch.Do(context.WithoutCancel(ctx), lock, func(context.Context) error {
				time.Sleep(work)
				return nil
			}))
		}
	})
}

// The waiter meets a pause by chance, after a few seconds on average, so the limit is generous.
func TestDistantWaiterForAnOverlappingGroupGetsATurn(t *testing.T) {
	t.Parallel()
	for _, trip := range []time.Duration{40 * ms, 70 * ms, 150 * ms} {
		virtual(t, func(t *testing.T, n *network) {
			distant := group("a", "b")(n.open(config.Config{}, trip))
			defer holdInTurn(t, group("a")(n.open(config.Config{}, usual)), 300*ms)()
			for range 3 {
				time.Sleep(400 * ms)
				require.NoError(t, redlatch.Do(t.Context(), distant, nothing, redlatch.WithWait(1000*trip)), trip)
			}
		})
	}
}

func TestDistantWaiterDoesNotPollBehindALongHoldOfAGroup(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		const releases = 60
		redlatchtest.Hold(t, group("a")(n.open(config.Config{}, usual)))
		defer holdInTurn(t, group("other")(n.open(config.Config{}, usual)), time.Second)()
		var scripts atomic.Int64
		relay := n.relay(70 * ms)
		relay.OnRequest(func(cmd []string) redistest.Action {
			if cmd[0] == "EVALSHA" {
				scripts.Add(1)
			}
			return redistest.Pass()
		})
		_, err := group("a", "b")(n.openThrough(config.Config{}, relay)).Lock(t.Context(), redlatch.WithWait(releases*time.Second))
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		require.InDelta(t, releases, scripts.Load(), 10, "one attempt after each release of the other value")
	})
}
