package wait

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/session"
)

// The waiter may have lost its place in a fair queue. Then nobody else wakes it.
func TestHandOffThatFailsWakesItsWaiter(t *testing.T) {
	t.Parallel()
	w := join(t.Context(), newQueues())
	w.BeginHandOffLocked()
	w.EndHandOffLocked(false)
	require.True(t, w.isAwake())
	require.Equal(t, StateWaiting, w.HandOffStateLocked())
}

func TestWaiterThatLeavesDuringAnOfferIsServedOrGone(t *testing.T) {
	t.Parallel()
	const soon = time.Millisecond
	for name, c := range map[string]struct {
		takes    time.Duration
		succeeds bool
		want     HandOffState
	}{
		"the offer succeeds soon": {soon, true, StateHandedOff},
		"the offer fails soon":    {soon, false, StateStoppedWaiting},
		"the offer takes long":    {time.Second, true, StateStoppedWaiting},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			qs := newQueues()
			w := join(ctx, qs)
			defer w.End()
			w.BeginHandOffLocked()
			cancel()
			time.AfterFunc(c.takes, func() {
				w.locked(func() { w.EndHandOffLocked(c.succeeds && w.HandOffStateLocked() != StateStoppedWaiting) })
			})
			w.LeaveQueueAndAwaitHandOff(ctx.Err())
			require.LessOrEqual(t, qs.session.Now(), min(c.takes, session.CancelGrace), name)
			time.Sleep(time.Minute)
			w.locked(func() {
				require.Nil(t, qs.FirstLocked(order), name)
				require.Equal(t, c.want, w.HandOffStateLocked(), name)
				require.Equal(t, c.want == StateHandedOff, w.TakeHandedOffLockLocked(), name)
				require.Equal(t, StateStoppedWaiting, w.HandOffStateLocked(), name)
			})
		})
	}
}

func TestWaiterDoesNotListenWhileItExpectsAnOffer(t *testing.T) {
	t.Parallel()
	const moment, askAt = time.Millisecond, time.Second
	offer := func(served bool) func(*call) {
		return func(w *call) {
			w.BeginHandOffLocked()
			w.EndHandOffLocked(served)
		}
	}
	for name, c := range map[string]struct {
		then   func(*call) // after a moment
		served bool
		waited time.Duration
	}{
		"the waiter gets it":      {offer(true), true, moment},
		"an offer has failed":     {offer(false), false, moment},
		"none is expected longer": {func(w *call) { close(w.expects); w.expects = nil }, false, moment},
		"it is time to ask":       {func(*call) {}, false, askAt},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := join(t.Context(), newQueues())
			w.expects = make(chan struct{})
			time.AfterFunc(moment, func() { w.locked(func() { c.then(w) }) })
			served, err := w.awaitHandOff(clock.Instant(askAt))
			require.NoError(t, err)
			require.Equal(t, c.served, served, name)
			require.Equal(t, c.waited, w.session.Now().Sub(0), name)
		})
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	w := join(ended, newQueues())
	w.expects = make(chan struct{})
	_, err := w.awaitHandOff(clock.Instant(time.Hour))
	require.ErrorIs(t, err, context.Canceled)
}
