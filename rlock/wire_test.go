package rlock_test

import (
	"math"
	"sync"
	"testing"
	"time"

	"github.com/cenkalti/backoff/v4"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

const (
	name    = "order:1001"
	channel = "redisson_lock__channel:{order:1001}"
)

// requireOnly checks that a hash with one field is all that is in Redis, and returns its TTL.
func requireOnly(t *testing.T, s *redistest.Server, owner, count string) time.Duration {
	t.Helper()
	entries := s.Snapshot(t).Entries
	require.Len(t, entries, 1)
	require.Equal(t, name, entries[0].Key)
	require.Equal(t, "hash", entries[0].Type)
	require.Equal(t, []redistest.Item{{Name: owner, Value: count}}, entries[0].Items)
	return entries[0].TTL
}

// The state and the messages are those of Redisson after each step, and no latch is left.
func TestEachStepLeavesTheStateThatRedissonLeaves(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	heard := server.Record(t, "*")
	l := rlock.New(client, name)

	outer := fixture.TakeAs(t, redlatch.WithThreadID(t.Context(), 47), l)
	owner := client.ID() + ":47"
	require.Equal(t, owner, outer.Owner().String())
	ttl := requireOnly(t, server, owner, "1")
	require.InDelta(t, config.DefaultLockWatchdogTimeout, ttl, float64(fixture.Patience))
	require.LessOrEqual(t, ttl, config.DefaultLockWatchdogTimeout)

	inner := fixture.TakeAs(t, outer.Context(), l)
	requireOnly(t, server, owner, "2")
	fixture.Release(t, inner)
	requireOnly(t, server, owner, "1")
	require.Empty(t, heard.Messages(t))

	fixture.Release(t, outer)
	require.Empty(t, server.Snapshot(t).Entries)
	require.Equal(t, []redistest.Message{{Channel: channel, Payload: "0"}}, heard.Messages(t))
}

// A forced release publishes what a release does, and the waiters of a spin lock poll. In contrast
// to Redisson, a release that finds no lock wakes the waiters, too: they may sleep for its old TTL.
func TestEachReleaseWakesTheWaiters(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	plain, spin := rlock.New(client, name), rlock.New(client, name, rlock.Spin(nil))
	released := func(_ *rlock.Lock, h *redlatch.Hold) error { return h.Unlock(t.Context()) }
	deleted := func(l *rlock.Lock, h *redlatch.Hold) error {
		server.Do(t, "DEL", name)
		return released(l, h)
	}
	forced := func(l *rlock.Lock, h *redlatch.Hold) error {
		freed, err := l.ForceUnlock(t.Context())
		require.NoError(t, err)
		require.True(t, freed)
		return released(l, h)
	}
	wakes := redistest.Message{Channel: channel, Payload: "0"}
	for what, c := range map[string]struct {
		lock      *rlock.Lock
		end       func(*rlock.Lock, *redlatch.Hold) error
		err       error
		published []redistest.Message
	}{
		"forced":                {plain, forced, redlatch.ErrLost, []redistest.Message{wakes, wakes}},
		"of a deleted lock":     {plain, deleted, redlatch.ErrLost, []redistest.Message{wakes}},
		"of a spin lock":        {spin, released, nil, nil},
		"forced of a spin lock": {spin, forced, redlatch.ErrLost, nil},
	} {
		heard := server.Record(t, "*")
		require.ErrorIs(t, c.end(c.lock, fixture.Take(t, c.lock)), c.err, what)
		require.ElementsMatch(t, c.published, heard.Messages(t), what)
		require.Empty(t, server.Snapshot(t).Entries)
	}
}

// An extension can be under way. Its answer says that the lock is held, but it was freed since.
func TestForceUnlockEndsAHoldThatIsBeingExtended(t *testing.T) {
	t.Parallel()
	_, client := fixture.StartServer(t)
	l := rlock.New(client, name)
	for range 200 {
		hold := fixture.Take(t, l, redlatch.WithLease(time.Minute))
		var extension sync.WaitGroup
		extension.Go(func() { _ = hold.Extend(t.Context(), time.Minute) })
		freed, err := l.ForceUnlock(t.Context())
		require.NoError(t, err)
		require.True(t, freed)
		extension.Wait()
		require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
		_ = hold.Unlock(t.Context())
	}
}

// The three sorts of plain lock are one lock in Redis.
func TestPlainNonReentrantAndSpinLockExcludeEachOther(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	sorts := map[string]*rlock.Lock{
		"plain":         rlock.New(client, name),
		"non-reentrant": rlock.New(client, name, rlock.NonReentrant()),
		"spin":          rlock.New(client, name, rlock.Spin(nil)),
	}
	for held, l := range sorts {
		hold := fixture.Take(t, l)
		requireOnly(t, server, hold.Owner().String(), "1")
		for other, o := range sorts {
			_, err := o.TryLock(t.Context())
			require.ErrorIs(t, err, redlatch.ErrNotAcquired, "%s against %s", other, held)
		}
		fixture.Release(t, hold)
	}
}

// The other handle of the same lock is reentrant, and the owner may use it.
func TestNonReentrantIsAMatterOfTheHandle(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	hold := fixture.Take(t, rlock.New(client, name, rlock.NonReentrant()))
	inner := fixture.TakeAs(t, hold.Context(), rlock.New(client, name))
	requireOnly(t, server, hold.Owner().String(), "2")
	_, err := rlock.New(client, name, rlock.NonReentrant()).TryLock(inner.Context())
	require.ErrorIs(t, err, redlatch.ErrReentry)
	fixture.Release(t, inner, hold)
}

// A spin lock's waiter listens to nothing and asks after each pause of a back-off that is its own.
func TestSpinningWaiterAsksAfterEachPauseAndSubscribesToNothing(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	server.ResetStats(t)
	holder := fixture.Take(t, rlock.New(client, name))
	made, asked := make(chan struct{}, 10), make(chan struct{}, 1000)
	l := rlock.New(client, name, rlock.Spin(func() backoff.BackOff {
		made <- struct{}{}
		return countingBackOff{asked}
	}))
	waiter := fixture.Start(t, l)
	for range 5 {
		<-asked
	}
	require.Empty(t, server.Channels(t))
	fixture.Release(t, holder)
	fixture.Release(t, waiter.Succeeds())
	require.Len(t, made, 1)
	require.Zero(t, server.CommandStats(t)["subscribe"])
}

type countingBackOff struct{ asked chan<- struct{} }

func (b countingBackOff) NextBackOff() time.Duration {
	b.asked <- struct{}{}
	return time.Millisecond
}

func (countingBackOff) Reset() {}

// A back-off that stops ends the wait, and nothing is held then.
func TestSpinBackOffThatStopsEndsTheWait(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	hold := fixture.Take(t, rlock.New(client, name))
	for _, stops := range []func() backoff.BackOff{
		func() backoff.BackOff { return &backoff.StopBackOff{} },
		func() backoff.BackOff { return backoff.WithMaxRetries(backoff.NewConstantBackOff(time.Millisecond), 3) },
	} {
		_, err := rlock.New(client, name, rlock.Spin(stops)).Lock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		require.ErrorContains(t, err, "backoff")
	}
	fixture.Release(t, hold)
	require.Empty(t, server.Snapshot(t).Entries)
}

// A constant pause is Redisson's other way of spinning.
func TestConstantSpinWaitsForAHolderOfAnySort(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	hold := fixture.Take(t, rlock.New(client, name))
	waiter := fixture.Start(t, rlock.New(client, name, rlock.Spin(rlock.ConstantSpin(2*time.Millisecond))))
	fixture.Until(t, func() bool { return server.CommandStats(t)["evalsha"] >= 5 })
	fixture.Release(t, hold)
	fixture.Release(t, waiter.Succeeds())
	require.Empty(t, server.Snapshot(t).Entries)
}

// No number of retries makes a release fail or leaves a key.
func TestAnyNumberOfRetriesReleases(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for _, attempts := range []int{config.NoRetry, 1, math.MaxInt32} {
		client := fixture.Open(t, server.URL(), func(c *config.Config) { c.RetryAttempts = attempts })
		outer := fixture.Take(t, rlock.New(client, name))
		fixture.Release(t, fixture.TakeAs(t, outer.Context(), rlock.New(client, name)))
		fixture.Release(t, outer)
		require.Empty(t, server.Snapshot(t).Entries)
	}
}

func TestSpinPauseWithoutAUnitIsAnError(t *testing.T) {
	t.Parallel()
	client := redlatchtest.New(t).Client()
	_, err := rlock.New(client, name, rlock.Spin(rlock.ConstantSpin(64))).TryLock(t.Context())
	require.ErrorContains(t, err, "the pause passed to Spin: 64ns is less than 1ms")
	fixture.IsFree(t, rlock.New(client, name, rlock.Spin(rlock.ConstantSpin(time.Millisecond))))
}
