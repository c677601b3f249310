package countdown_test

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

func TestMain(m *testing.M) { fixture.Main(m) }

// latches returns the latch of the first and of the other client, with a count.
func latches(r *fixture.Fixture, count int64) (own, other *countdown.Latch) {
	own, other = countdown.New(r.Client, "loaded"), countdown.New(r.Other, "loaded")
	set, err := other.TrySetCount(r.Context(), count)
	require.NoError(r, err)
	require.True(r, set)
	return own, other
}

func requireCount(r *fixture.Fixture, l *countdown.Latch, want int64) {
	r.Helper()
	count, err := l.Count(r.Context())
	require.NoError(r, err)
	require.Equal(r, want, count)
}

func virtual(t *testing.T, test func(r *fixture.Fixture)) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) { test(fixture.New(t, fixture.NoFallbackPoll)) })
}

func TestAllWaitersGoOnWhenTheLatchOpens(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		for _, deletes := range []bool{false, true} {
			own, other := latches(r, 2)
			var calls []*fixture.Call
			for range 20 {
				calls = append(calls, fixture.Go(r, func() error { return own.Wait(r.Context()) }))
			}
			require.NoError(r, other.CountDown(r.Context()))
			time.Sleep(time.Minute)
			require.Equal(r, 20, r.Client.Stats().Waiters)
			reads, isRead := 0, fixture.RunsScript("counter_read")
			r.Relay.OnRequest(func(cmd []string) redistest.Action {
				if isRead(cmd) {
					reads++
				}
				return redistest.Pass()
			})
			if deletes {
				deleted, err := other.Delete(r.Context())
				require.True(r, deleted, err)
			} else {
				require.NoError(r, other.CountDown(r.Context()))
			}
			for _, call := range calls {
				call.Succeeds()
			}
			require.Equal(r, 1, reads, "one answer serves all of them")
			r.Relay.OnRequest(nil)
			r.RequireNothingLeft()
		}
	})
}

func TestLatchWithoutACountIsOpen(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		l := countdown.New(r.Client, "loaded")
		require.NoError(r, l.Wait(r.Context()))
		require.NoError(r, l.CountDown(r.Context()))
		requireCount(r, l, 0)
		latches(r, math.MaxInt64)
		set, err := l.TrySetCount(r.Context(), 1)
		require.NoError(r, err)
		require.False(r, set)
		require.NoError(r, l.CountDown(r.Context()))
		requireCount(r, l, math.MaxInt64-1)
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		require.ErrorIs(r, l.Wait(ctx), context.DeadlineExceeded)
		require.NoError(r, l.CountDown(ctx), "it counts also when its context has ended")
		requireCount(r, l, math.MaxInt64-2)
	})
}

func TestWaiterAsksAgainAfterALostMessage(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, _ := latches(r, 1)
		call := fixture.Go(r, func() error { return own.Wait(r.Context()) })
		r.AwaitListener()
		time.Sleep(time.Second)
		r.Server.Do(r, "DEL", "loaded")
		r.Relay.Cut()
		call.Succeeds()
	})
}

// Redisson's delete and trySetCount both publish "1".
func TestWaitersSleepThroughAResetInJava(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		const channel = "redisson_countdownlatch__channel__{loaded}"
		own, other := latches(r, 1)
		wait := func() error { return own.Wait(r.Context()) }
		calls := []*fixture.Call{fixture.Go(r, wait), fixture.Go(r, wait)}
		r.AwaitListener()
		for range 3 {
			time.Sleep(time.Second)
			r.Server.Do(r, "DEL", "loaded")
			require.EqualValues(r, 1, r.Server.Do(r, "PUBLISH", channel, "1").Int())
			time.Sleep(100 * time.Millisecond)
			latches(r, 1)
		}
		for _, call := range calls {
			call.Waits()
		}
		require.NoError(r, other.CountDown(r.Context()))
		for _, call := range calls {
			call.Succeeds()
		}
	})
}

func TestCountDownCountsOnce(t *testing.T) {
	t.Parallel()
	fixture.EachFault(t, fixture.RunsScript("countdown_lower"), func(r *fixture.Fixture, f fixture.Fault, late func()) {
		own, other := latches(r, 3)
		err := own.CountDown(r.Context())
		require.True(r, err == nil || f.Silent && errors.Is(err, redlatch.ErrPending), err)
		r.Until(func() bool { return r.Client.Stats().InDoubt == 0 })
		late()
		if redistest.OnVirtualClock() {
			time.Sleep(time.Second)
		}
		requireCount(r, other, 2)
	})
}

func TestBadInputOfALatchIsRefused(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		_, err := countdown.New(r.Client, "loaded").TrySetCount(r.Context(), -1)
		require.ErrorContains(r, err, "negative")
		r.Server.Do(r, "SET", "greeting", "hello")
		for l, want := range map[*countdown.Latch]error{
			countdown.New(r.Client, "greeting"): redlatch.ErrWrongType, countdown.New(r.Client, ""): redlatch.ErrBadName,
			countdown.New(nil, "loaded"): redlatch.ErrClosed,
		} {
			_, err = l.Delete(r.Context())
			require.ErrorIs(r, err, want)
			require.ErrorIs(r, l.Wait(r.Context()), want)
			require.ErrorIs(r, l.CountDown(r.Context()), want)
		}
		require.Equal(r, []string{"greeting"}, r.Server.Snapshot(r).Keys())
	})
}

func TestOnlyALockNamesOtherLibrariesInANameClash(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		hold := r.Take(r.Lock())
		_, latchErr := countdown.New(r.Client, fixture.LockName).TrySetCount(r.Context(), 2)
		_, permitErr := semaphore.NewExpirable(r.Client, fixture.LockName).TryLock(r.Context())
		for _, err := range []error{latchErr, permitErr} {
			require.ErrorIs(r, err, redlatch.ErrWrongType)
			require.NotContains(r, err.Error(), "ShedLock")
		}
		r.Release(hold)
		r.Server.Do(r, "SET", fixture.LockName, "web-1", "PX", "60000")
		for _, l := range []redlatch.Locker{r.Lock(), multilock.New(r.Lock(), rlock.New(r.Client, "{"+fixture.LockName+"}:2"))} {
			_, err := l.TryLock(r.Context())
			require.ErrorContains(r, err, "ShedLock")
		}
	})
}

// Redisson's channel for such a name is in another slot.
func TestLatchWithAHashTagIsRefusedOnACluster(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, redistest.WithMasters(1), redistest.WithReplicas(0))
	client := fixture.Client(t, config.Config{Servers: cluster.Servers()}, []func(*config.Config){fixture.Patient})
	_, err := countdown.New(client, "{job}:loaded").TrySetCount(t.Context(), 1)
	require.ErrorIs(t, err, redlatch.ErrBadName)
}
