package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/semaphore"
)

// counterCommands are what b544fd3 has documented for counters, besides its rule.
var counterCommands = []string{"+incrby", "+persist", "+zcard", "+zcount"}

func useCounters(t *testing.T, cfg config.Config, prefix string) {
	logs := &fixture.LogBuffer{}
	c := fixture.Client(t, cfg, nil, logs.Option())
	ctx := t.Context()
	ok := func(_ any, err error) {
		t.Helper()
		require.NoError(t, err)
	}

	exports := semaphore.NewExpirable(c, prefix+":exports")
	ok(exports.TrySetPermits(ctx, 1))
	require.NoError(t, exports.SetPermits(ctx, 2))
	ticket, err := fixture.Take(t, exports).Detach(ctx, time.Hour)
	require.NoError(t, err)
	waiter := fixture.Start(t, exports.Permits(2))
	hold, err := exports.Resume(ctx, ticket)
	require.NoError(t, err)
	ok(exports.AcquiredPermits(ctx))
	ok(exports.AvailablePermits(ctx))
	ok(exports.RemainingLease(ctx, semaphore.IDs(hold)[0]))
	fixture.Release(t, hold)
	fixture.Release(t, waiter.Succeeds())
	ok(exports.Expire(ctx, time.Hour))
	ok(exports.Delete(ctx))

	seats := semaphore.New(c, prefix+":seats")
	ok(seats.TrySetPermitsFor(ctx, 1, time.Hour))
	require.NoError(t, seats.Acquire(ctx, 1))
	require.ErrorIs(t, seats.TryAcquire(ctx, 1), redlatch.ErrNotAcquired)
	require.NoError(t, seats.Release(ctx, 1))
	ok(seats.DrainPermits(ctx))

	loaded := countdown.New(c, prefix+":loaded")
	ok(loaded.TrySetCount(ctx, 1))
	opened := fixture.Go(t, func() error { return loaded.Wait(ctx) })
	require.NoError(t, loaded.CountDown(ctx))
	require.NoError(t, opened.Ends())
	require.NotContains(t, logs.String(), "NOPERM")
}

// useTickets needs no more than the rule for locks.
func useTickets(t *testing.T, cfg config.Config, prefix string) {
	logs := &fixture.LogBuffer{}
	for kind, lock := range locksWithTickets(fixture.Client(t, cfg, nil, logs.Option()), prefix+":ticket:") {
		ticket, err := fixture.Take(t, lock).Detach(t.Context(), time.Hour)
		require.NoError(t, err, kind)
		hold, err := lock.Resume(t.Context(), ticket)
		require.NoError(t, err, kind)
		ticket, err = hold.Detach(t.Context(), time.Hour)
		require.NoError(t, err, kind)
		require.NoError(t, lock.Release(t.Context(), ticket), kind)
	}
	require.NotContains(t, logs.String(), "NOPERM")
}
