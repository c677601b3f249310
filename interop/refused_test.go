//go:build interop

package interop

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// The first release wakes the waiter in Java, the next owner in Go is faster, and its release comes
// when the waiter is about to sleep again. That is a matter of luck, so there are many rounds.
func TestInteropWaiterThatWasJustRefusedIsWoken(t *testing.T) {
	const rounds = 80
	for name, test := range map[string]struct {
		kind kind
		lock func(c *redlatch.Client) redlatch.Locker
		opts []redlatch.AcquireOption
	}{
		"write":       {write, func(c *redlatch.Client) redlatch.Locker { return rwlock.New(c, lockName).Write() }, nil},
		"WithMinHold": {plain, func(c *redlatch.Client) redlatch.Locker { return rlock.New(c, lockName) }, []redlatch.AcquireOption{redlatch.WithMinHold(20 * time.Millisecond)}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, single, 30*time.Second)
			c := f.clients(t)
			first, next, waiter := c.goOwner(test.kind, lockName), test.lock(f.clients(t).inGo), c.javaOwner(t, test.kind, lockName)
			for range rounds {
				acquire(t, first)
				ctx, entered := bounded(t), make(chan error, 1)
				go func() { entered <- waiter.lock(ctx, 0) }()
				require.Eventually(t, func() bool {
					asleep, err := waiter.thread.Asleep(context.Background())
					return asleep && err == nil
				}, patience, lookEvery)
				release(t, first)
				if hold, err := next.TryLock(t.Context(), test.opts...); err == nil {
					time.Sleep(rand.N(1500 * time.Microsecond))
					require.NoError(t, hold.Unlock(t.Context()))
				}
				require.NoError(t, <-entered, "the waiter sleeps although the lock is free")
				release(t, waiter)
			}
		})
	}
}
