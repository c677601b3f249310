package multilock_test

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// replyAfter holds a reply back until d from now.
func replyAfter(d time.Duration) redistest.Action {
	due := make(chan struct{})
	time.AfterFunc(d, func() { close(due) })
	return redistest.HoldReply(due)
}

func TestCallAsksAgainAfterOneSlowRefusal(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		lock := all(fixture.Open(r, r.Relay.URL(), fixture.Patient), "{bank}:a", "{bank}:b")
		busy := r.Take(rlock.New(r.Other, "{bank}:b"))
		slow := r.Relay.Next(acquiresAll, replyAfter(1800*time.Millisecond))
		time.AfterFunc(time.Second, func() { _ = busy.Unlock(r.Context()) })
		r.Release(r.Take(lock, redlatch.WithWait(3*time.Second)))
		slow.AwaitRequest(r)
	})
}

func TestShortLeaseOutlivesOneSlowGrant(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		client := fixture.Open(r, r.Relay.URL(), fixture.Patient, func(c *config.Config) {
			c.RetryDelay.Min = 4 * time.Second
			c.RetryDelay.Max = 4 * time.Second
		})
		slow := r.Relay.Next(acquiresAll, replyAfter(1800*time.Millisecond))
		r.Release(r.Take(all(client, "{bank}:a", "{bank}:b"), redlatch.WithLease(time.Second), redlatch.WithWait(3*time.Second)))
		slow.AwaitRequest(r)
	})
}

func TestServerThatFallsSilentAfterTheFirstPhaseIsAnOutage(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		lock := all(fixture.Open(r, r.Relay.URL(), fixture.Patient), "{bank}:a", "{bank}:b")
		r.Take(rlock.New(r.Other, "{bank}:a"))
		r.Relay.Next(fixture.RunsScript("acquire"), replyAfter(4*time.Second))
		_, err := lock.Lock(r.Context(), redlatch.WithWait(3*time.Second))
		require.ErrorIs(r, err, redlatch.ErrUnavailable)
		require.NotErrorIs(r, err, redlatch.ErrNotAcquired)
	})
}

func TestFewCallersOfAClientPollOneBusyMember(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		r.Take(rlock.New(r.Other, "{shop}:item"))
		scriptsOf := func(callers int) int {
			s := count(r.Relay)
			var calls sync.WaitGroup
			for i := range callers {
				calls.Go(func() {
					_, err := all(r.Client, "{shop}:item", "{shop}:user:"+strconv.Itoa(i)).Lock(r.Context(), redlatch.WithWait(time.Second))
					assert.ErrorIs(r, err, redlatch.ErrNotAcquired)
				})
			}
			calls.Wait()
			return int(s.scripts.Load())
		}
		for range 3 {
			require.Less(r, scriptsOf(100), 200)
			require.Greater(r, scriptsOf(1), 20, "a later caller polls again")
		}
	})
}

func TestCallersPollDifferentBusyMembersWithoutABound(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		const callers = 20
		var busy []*redlatch.Hold
		for _, name := range items(callers) {
			busy = append(busy, r.Take(rlock.New(r.Other, "{shop}:"+name)))
		}
		s := count(r.Relay)
		var calls sync.WaitGroup
		for _, name := range items(callers) {
			calls.Go(func() {
				lock := all(r.Client, "{shop}:"+name, "{shop}:price:"+name)
				assert.NoError(r, redlatch.Run(r.Context(), lock, func(context.Context) error { return nil }))
			})
		}
		time.Sleep(10 * time.Millisecond)
		require.Equal(r, callers, r.Client.Stats().Waiters)
		r.Release(busy...)
		calls.Wait()
		require.Equal(r, s.scripts.Load(), s.atOnce.Load())
	})
}

func TestLingeringSubscriptionOfAnIdleClientCostsNoRequest(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		lock := all(r.Client, "a", fixture.LockName)
		hold := r.Take(lock)
		_, err := rlock.New(r.Other, fixture.LockName).Lock(r.Context(), redlatch.WithWait(100*time.Millisecond))
		require.ErrorIs(r, err, redlatch.ErrNotAcquired)
		time.Sleep(100 * time.Millisecond) // the other client leaves the line in the background
		r.Release(hold)
		s := count(r.Relay)
		for range 3 {
			r.Release(r.Take(lock))
		}
		require.EqualValues(r, 6, s.scripts.Load())
		require.Equal(r, 1, r.Server.Listeners(r, fixture.LockChannel))
	})
}

func TestRefusedScriptIsNotSentAgainForAWhile(t *testing.T) {
	t.Parallel()
	for way, fits := range map[string]func([]string) bool{"Acquire": acquiresAll, "Release": releasesAll} {
		t.Run(way, func(t *testing.T) {
			virtually(t, func(r *fixture.Fixture) {
				var refusals atomic.Int64
				r.Relay.OnRequest(func(cmd []string) redistest.Action {
					if !fits(cmd) {
						return redistest.Pass()
					}
					refusals.Add(1)
					return redistest.AnswerError("ERR this script is not on the list")
				})
				lock := all(r.Client, "{bank}:a", "{bank}:b")
				for round := range 3 {
					for _, opts := range waits {
						r.Release(r.Take(lock, opts...))
					}
					require.EqualValues(r, round+1, refusals.Load())
					time.Sleep(10 * time.Second)
				}
				s := count(r.Relay) // the server accepts the script now
				r.Release(r.Take(lock))
				require.EqualValues(r, 2, s.atOnce.Load())
			})
		})
	}
}

func TestForbiddenNameDoesNotSlowOtherMultiLocks(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		r.Relay.OnRequest(func([]string) redistest.Action { return redistest.AnswerError("NOPERM No permissions to access a key") })
		_, err := all(r.Client, "{other}:a", "{other}:b").TryLock(r.Context())
		require.ErrorIs(r, err, redlatch.ErrRefused)
		s := count(r.Relay)
		r.Release(r.Take(all(r.Client, "{bank}:a", "{bank}:b")))
		require.EqualValues(r, 2, s.atOnce.Load())
	})
}
