package turns_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// checkedLocker fails the test if TryLock succeeds without a hold.
type checkedLocker struct {
	redlatch.Locker
	t *testing.T
}

func (c checkedLocker) TryLock(ctx context.Context, opts ...redlatch.AcquireOption) (hold *redlatch.Hold, err error) {
	hold, err = c.Locker.TryLock(ctx, opts...)
	if err == nil {
		defer func() {
			if reason := recover(); reason != nil {
				c.t.Errorf("TryLock returned no error, and its hold panics: %v", reason)
				hold, err = nil, redlatch.ErrNotAcquired
			}
		}()
		_ = hold.Err()
	}
	return hold, err
}

func TestMemberWhoseConnectionBrokeGetsAHoldOrAnError(t *testing.T) {
	for _, after := range []time.Duration{1, 2 * ms, 8 * ms, 15 * ms} {
		t.Run(after.String(), func(t *testing.T) {
			virtual(t, func(t *testing.T, n *network) {
				relay := n.relay(far)
				client := n.openThrough(config.Config{}, relay)
				lock := rlock.New(client, name)
				require.NoError(t, redlatchtest.Hold(t, lock).Unlock(t.Context()))
				defer n.subscribe("redisson_lock__channel:{"+name+"}", func() {})()
				other, err := lock.TryLock(t.Context())
				require.NoError(t, err)
				var all sync.WaitGroup
				all.Go(func() {
					time.Sleep(far + 2*ms) // the second member's request is on its way
					relay.Cut()
					time.Sleep(after)
					_ = other.Unlock(t.Context())
				})
				both := multilock.New(checkedLocker{rlock.New(client, "a"), t}, checkedLocker{lock, t})
				require.NoError(t, redlatch.Do(t.Context(), both, func(context.Context) error { return nil }))
				all.Wait()
			})
		})
	}
}

func TestMultiLockWhoseLimitEndsWhileAMemberStandsBack(t *testing.T) {
	t.Run("Plain", func(t *testing.T) {
		virtual(t, func(t *testing.T, n *network) {
			client := n.open(config.Config{}, ms/2)
			lock, a := rlock.New(client, name), rlock.New(client, "a")
			defer n.subscribe("redisson_lock__channel:{"+name+"}", func() {})()
			for i := range 8 {
				hold, err := multilock.New(a, lock).Lock(t.Context(), redlatch.WithWait(15*ms))
				require.NoError(t, err, "call %d: nobody else takes either lock", i)
				require.NoError(t, hold.Unlock(t.Context()))
			}
		})
	})
	t.Run("Read", func(t *testing.T) {
		virtual(t, func(t *testing.T, n *network) {
			client := n.open(config.Config{}, usual)
			redlatchtest.Hold(t, reads(client))
			defer n.subscribe(rwChannel, func() {})()
			for i := range 20 {
				hold, err := multilock.New(rlock.New(client, "a"), reads(client)).Lock(t.Context(), redlatch.WithWait(100*ms))
				require.NoError(t, err, "call %d; ErrUnavailable: %v", i, errors.Is(err, redlatch.ErrUnavailable))
				require.NoError(t, hold.Unlock(t.Context()))
			}
		})
	})
}

func TestTicketInAMultiLockIsSpentOnlyWhenTheOtherMembersAreHeld(t *testing.T) {
	virtual(t, func(t *testing.T, n *network) {
		client := n.open(config.Config{}, usual)
		order, stock := rlock.New(client, name), rlock.New(client, "stock")
		hold, err := order.Lock(t.Context())
		require.NoError(t, err)
		ticket, err := hold.Detach(t.Context(), time.Hour)
		require.NoError(t, err)
		busy := redlatchtest.Hold(t, rlock.New(n.open(config.Config{}, usual), "stock"))
		for _, member := range []redlatch.Locker{order.Ticket(ticket), multilock.New(order.Ticket(ticket))} {
			_, err = multilock.New(member, stock).TryLock(t.Context())
			require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		}
		require.Less(t, afterRelease(t, busy, multilock.New(order.Ticket(ticket), stock)), time.Second)
	})
}
