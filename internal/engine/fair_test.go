package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/wait"
)

func TestWaiterOfAFairLockListensWhenTheLockLeavesItsClient(t *testing.T) {
	t.Parallel()
	const moment = time.Millisecond
	hold := func(l *Lock, thread int64) *holding {
		h := l.Engine.refHoldingLocked(l, ownership.Owner{Thread: thread})
		fairOrder{}.heldLocked(h)
		return h
	}
	for name, c := range map[string]struct {
		then   func(holder *holding) // after a moment
		waited time.Duration
	}{
		"it is released":         {func(h *holding) { h.lock.Engine.unrefHoldingLocked(h) }, moment},
		"another waiter gets it": {func(h *holding) { hold(h.lock, 2) }, moment + wait.ShortHold},
		"its holder takes long":  {func(*holding) {}, wait.ShortHold},
	} {
		synctest.Test(t, func(t *testing.T) {
			e := bare(config.Config{HandOffLimit: 1})
			l := NewLock(e, "order:1001", plainKind, LockOptions{})
			holder := hold(l, 1)
			over := fairOrder{}.expectsOfferLocked(e.joined(l, 3))
			time.AfterFunc(moment, func() {
				e.mu.Lock()
				defer e.mu.Unlock()
				c.then(holder)
			})
			<-over
			require.Equal(t, c.waited, e.now().Sub(0), name)
		})
	}
}
