package turns_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
)

// A release without the line reserves permits, which the line takes for free ones.
func TestWaitersDoNotCallEachOtherToReservedPermits(t *testing.T) {
	t.Parallel()
	for _, free := range []int{1, 2} {
		virtual(t, func(t *testing.T, n *network) {
			n.setFree(free)
			_, err := n.redis.Do("SET", "redisson_unlock_latch:{"+name+"}:reserved", "1 3 older", "PX", "2000")
			require.NoError(t, err)
			began := time.Now()
			var calls sync.WaitGroup
			for range 2 {
				permits := n.counter(usual)
				calls.Go(func() {
					assert.NoError(t, permits.Acquire(t.Context(), 1)) //nolint:testifylint // this is not the goroutine of the test
					assert.InDelta(t, 2*time.Second, time.Since(began), float64(100*ms))
					assert.NoError(t, permits.Release(t.Context(), 1))
				})
			}
			calls.Wait()
			assert.Less(t, n.scripts.Load(), int64(40), "%d free", free)
		})
	}
}

func TestWriterKeepsItsPlaceWhenAReadOfItsOwnClientEnds(t *testing.T) {
	t.Parallel()
	const read = 300 * ms
	virtual(t, func(t *testing.T, n *network) {
		client := n.open(config.Config{}, usual)
		defer background(t, 1, func(ctx context.Context, _ int) {
			var all sync.WaitGroup
			defer all.Wait()
			for ; ctx.Err() == nil; time.Sleep(read / 3) {
				all.Go(func() { // it ends with the test
					_ = redlatch.Do(ctx, reads(client), func(context.Context) error { time.Sleep(read); return nil })
				})
			}
		})()
		for range 15 {
			time.Sleep(read + 17*ms)
			assert.Less(t, took(t, func() (*redlatch.Hold, error) { return writes(client).Lock(t.Context()) }), read+100*ms)
		}
	})
}
