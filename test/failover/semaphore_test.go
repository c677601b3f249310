package failover_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/semaphore"
)

const permitsKey = "{" + fixture.LockName + "}:timeout"

// onePermit returns a semaphore with one permit, for the first client and for the other.
func onePermit(r *fixture.Fixture) (own, other *semaphore.Expirable) {
	r.Helper()
	own, other = semaphore.NewExpirable(r.Client, fixture.LockName), semaphore.NewExpirable(r.Other, fixture.LockName)
	_, err := own.TrySetPermits(r.Context(), 1)
	require.NoError(r, err)
	return own, other
}

// Each of its two keys can be on another node for any time, and both have a TTL.
func TestPermitIsRenewedWhileItsSlotMoves(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		d := newCluster(t, fixture.Watchdog(fixture.ShortWatchdog()), fixture.NoFallbackPoll)
		own, other := onePermit(d.Fixture)
		_, err := own.Expire(t.Context(), fixture.ShortWatchdog())
		require.NoError(t, err)
		hold := d.Take(own)
		slot, to := d.cluster.Slot(fixture.LockName), d.elsewhere()
		d.cluster.BeginMove(t, slot, to)
		d.renewedOften()
		d.cluster.MoveKeys(t, slot, to, permitsKey)
		extend := fixture.Go(t, func() error { return hold.Extend(t.Context(), time.Minute) }) // it must wait
		fixture.AwaitRenewals(t, d.seen, 3*fixture.ShortWatchdog())
		d.cluster.MoveKeys(t, slot, to)
		d.renewedOften()
		d.cluster.EndMove(t, slot, to)
		_ = extend.Ends() // it may have given up
		require.NoError(t, hold.Err())
		d.IsHeld(other)
		d.Release(hold)
		require.Equal(t, "1", to.Do(t, "GET", fixture.LockName).Text())
	})
}

func TestReleaseOfAPermitOrATicketIsRepeatedOnNewMaster(t *testing.T) {
	t.Parallel()
	type traveller interface {
		redlatch.Locker
		Release(ctx context.Context, ticket string) error
	}
	for name, c := range map[string]struct {
		key    string
		ticket bool
	}{"Permit": {permitsKey, false}, "TicketOfAPermit": {permitsKey, true}, "TicketOfALock": {fixture.LockName, true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newLaggingReplica(t)
			var l traveller = b.Lock()
			if c.key == permitsKey {
				l, _ = onePermit(b.Fixture)
			}
			hold := b.Take(l, redlatch.WithLease(2*fixture.Patience))
			release := hold.Unlock
			if c.ticket {
				ticket, err := hold.Detach(t.Context(), 2*fixture.Patience)
				require.NoError(t, err)
				release = func(ctx context.Context) error { return l.Release(ctx, ticket) }
			}
			b.stopCopying()
			require.NoError(t, release(t.Context()))
			held := func() bool { return b.newMaster.Do(t, "EXISTS", c.key).Int() == 1 }
			require.True(t, held(), "the new master has got the release")
			b.takeOver()
			b.Until(func() bool { return !held() }, "it lasts")
			b.Release(b.Take(l))
		})
	}
}

// The master dies while the answer to a release is on its way. The receipt tells the client whether
// the new master has the request.
func TestRequestOfAPlainSemaphoreCountsOnceAcrossAFailover(t *testing.T) {
	t.Parallel()
	for name, copied := range map[string]bool{"NewMasterHasIt": true, "NewMasterLacksIt": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newLaggingReplica(t)
			relay := redistest.NewRelay(t, b.master)
			cfg := config.Config{Servers: config.Replicated(relay.URL(), b.newMaster.URL())}
			client := fixture.Client(b, cfg, []func(*config.Config){syncWithin(fixture.Patience), replacesSoon})
			stock := semaphore.New(client, fixture.LockName)
			require.NoError(t, stock.Release(t.Context(), 1)) // the server has the script now
			value := func(on *redistest.Node) string { return on.Do(t, "GET", fixture.LockName).Text() }
			ranOn := b.newMaster
			if !copied {
				b.stopCopying()
				ranOn = b.master
			}
			never := make(chan struct{})
			defer close(never)
			relay.Next(fixture.RunsScript("semaphore_add"), redistest.HoldReply(never))
			call := fixture.Go(b.Fixture, func() error { return stock.Release(t.Context(), 10) })
			b.Until(func() bool { return value(ranOn) == "11" }, "the request does not run")
			b.takeOver()
			relay.Cut()
			err := call.Ends()
			require.True(t, err == nil || errors.Is(err, redlatch.ErrPending), err)
			b.Until(func() bool { return client.Stats().InDoubt == 0 }, "it stays in doubt")
			require.Equal(t, "11", value(b.newMaster))
		})
	}
}
