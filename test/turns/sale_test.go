package turns_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/rlock"
)

// The Go service gets ten times the requests that the lock can serve, and sheds most of them.
func TestJavaKeepsItsShareInAFlashSale(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		const length, work = 10 * time.Second, 50 * ms
		lock := rlock.New(n.open(config.Config{}, usual), name)
		var requests sync.WaitGroup
		finished := 0 // the lock guards it
		requests.Go(func() {
			for range length / (work / 10) {
				time.Sleep(work / 10)
				requests.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()
					_ = redlatch.Run(ctx, lock, func(ctx context.Context) error {
						select {
						case <-time.After(work):
							finished++
						case <-ctx.Done():
						}
						return ctx.Err()
					})
				})
			}
		})
		inJava := n.run(length, service{java: &java{}, callers: 4, work: work})[0].sections
		requests.Wait()
		t.Log(finished, inJava)
		const possible = int(length / work)
		assert.Greater(t, inJava, possible*2/5)
		assert.Greater(t, finished, possible/3)
	})
}
