package clients_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

var subscribes = redistest.Sends("SUBSCRIBE", fixture.LockChannel)

// The holder releases after the waiter's first attempt and before it listens.
func TestReleaseBeforeTheSubscriptionIsNotMissed(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoFallbackPoll)
		hold := r.Take(r.OtherLock())
		late := make(chan struct{})
		trap := r.Relay.Next(subscribes, redistest.HoldRequest(late))
		waiter := r.Start(r.Lock())
		trap.AwaitRequest(t)
		r.Release(hold)
		close(late)
		r.Release(waiter.Succeeds())
		r.RequireNothingLeft()
	})
}

// A busy server refuses each subscription, and then the connection breaks.
func TestWaiterSubscribesAfterARefusalAndALostConnection(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		hold := r.Take(r.OtherLock())
		r.Relay.OnRequest(func(cmd []string) redistest.Action {
			if cmd[0] == "SUBSCRIBE" {
				return redistest.AnswerError("BUSY Redis is busy running a script.")
			}
			return redistest.Pass()
		})
		waiter := r.Start(r.Lock())
		time.Sleep(time.Second)
		r.Relay.Cut()
		r.Relay.OnRequest(nil)
		time.Sleep(time.Minute)
		require.Equal(t, 1, r.Server.Listeners(t, fixture.LockChannel), "the waiter only polls")
		r.Release(hold)
		r.Release(waiter.Succeeds())
	})
}

// The message comes while the waiter's attempt is being answered, before it sleeps.
func TestMessageBeforeTheSleepIsNotMissed(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoFallbackPoll)
		hold := r.Take(r.OtherLock())
		late := make(chan struct{})
		// The attempt that follows the confirmation: it is answered "taken", and that answer is under
		// way during the release.
		first := r.Relay.Next(fixture.RunsScript("acquire"), redistest.Pass())
		second := r.Relay.Next(fixture.RunsScript("acquire"), redistest.HoldReply(late))
		waiter := r.Start(r.Lock())
		first.AwaitReply(t)
		second.AwaitReply(t)
		heard := make(chan struct{}, 10)
		r.Relay.OnMessage(func(redistest.Message) bool { heard <- struct{}{}; return true })
		r.Release(hold)
		<-heard
		close(late)
		r.Release(waiter.Succeeds())
		r.RequireNothingLeft()
	})
}

// An earlier wait of the same owner has left a confirmed subscription behind, so no confirmation
// will wake the waiter. The message arrives during its attempt, before it joins that subscription.
func TestMessageBeforeJoiningALingeringSubscriptionIsNotMissed(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoFallbackPoll)
		hold := r.Take(fairlock.New(r.Other, "queue"))
		lock, thread := fairlock.New(r.Client, "queue"), redlatch.WithThreadID(t.Context(), 7)
		_, err := lock.Lock(thread, redlatch.WithWait(fixture.Brief()))
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		time.Sleep(fixture.Brief())
		r.AwaitListener()

		var heard atomic.Bool
		r.Relay.OnMessage(func(redistest.Message) bool { heard.Store(true); return true })
		late := make(chan struct{})
		attempt := r.Relay.Next(fixture.RunsScript("fair_acquire"), redistest.HoldReply(late))
		waiter := fixture.Go(t, func() error {
			return redlatch.Run(thread, lock, func(context.Context) error { return nil })
		})
		attempt.AwaitReply(t)
		r.Release(hold)
		r.Until(heard.Load, "the release message")
		time.Sleep(fixture.Span(10 * time.Millisecond)) // for the client to receive the message
		close(late)
		require.NoError(t, waiter.Ends())
		require.Less(t, waiter.Took, fixture.Brief())
	})
}

// A message that is lost costs no more than the poll bound.
func TestLostMessageCostsNoMoreThanThePoll(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		hold := r.Take(r.OtherLock())
		waiter := r.Start(r.Lock())
		r.AwaitListener()
		var lost atomic.Int32
		r.Relay.OnMessage(func(redistest.Message) bool { lost.Add(1); return false })
		began := time.Now()
		r.Release(hold)
		next := waiter.Succeeds()
		require.Less(t, time.Since(began), fixture.PollBound()*6/5+fixture.Span(500*time.Millisecond))
		r.Until(func() bool { return lost.Load() == 1 }, "the message that was lost") // the poll can come first
		r.Release(next)
	})
}

// A subscription that takes longer than the wait does not lengthen it, and is undone when it comes.
func TestSlowSubscriptionDoesNotLengthenTheWait(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, func(c *config.Config) { c.SubscriptionLinger = config.NoLinger })
		hold := r.Take(r.OtherLock())
		late := make(chan struct{})
		trap := r.Relay.Next(subscribes, redistest.HoldRequest(late))
		wait := fixture.Brief()
		for asked := false; !asked; {
			began := time.Now()
			waiter := r.Start(r.Lock(), redlatch.WithWait(wait))
			require.ErrorIs(t, waiter.Ends(), redlatch.ErrNotAcquired)
			took := time.Since(began)
			require.GreaterOrEqual(t, took, wait)
			require.Less(t, took, wait+fixture.Span(time.Second))
			select {
			case <-trap.Requested():
				asked = true
			default: // it had no time to subscribe
			}
		}
		close(late)
		trap.AwaitReply(t)
		r.Until(func() bool { return len(r.Server.Channels(t)) == 0 }, "a late subscription stays")
		r.Release(hold)
	})
}

// The refusal of one subscription is not remembered, neither by who comes later nor by who waits
// behind.
func TestRefusedSubscriptionIsAskedForAgain(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoFallbackPoll)
		hold := r.Take(r.OtherLock())
		trap := r.Relay.Next(subscribes, redistest.AnswerError("ERR unknown command 'subscribe'"))
		first := r.Start(r.Lock())
		behind := r.Start(r.Lock())
		trap.AwaitRequest(t)
		refused, other := first, behind // which of the two came first is left open
		select {
		case <-first.Done:
		case <-behind.Done:
			refused, other = behind, first
		}
		require.ErrorContains(t, refused.Ends(), "unknown command")
		later := r.Start(r.Lock())
		r.AwaitListener()
		r.Release(hold)
		r.Release(other.Succeeds())
		r.Release(later.Succeeds())
		r.RequireNothingLeft()
	})
}

// listeners are the numbers of the connections that listen.
func listeners(r *fixture.Fixture) (ids []int64) {
	r.Helper()
	for _, c := range r.Server.Clients(r, "pubsub") {
		ids = append(ids, c.ID)
	}
	return ids
}

// A connection for messages that is killed is noticed: the waiters ask, and are woken by the next
// release.
func TestWaiterIsWokenAfterItsSubscriptionWasKilled(t *testing.T) {
	t.Parallel()
	for name, kill := range map[string]func(r *fixture.Fixture) int{
		"PubSub": func(r *fixture.Fixture) int { return r.Server.KillPubSub(r) },
		"All":    func(r *fixture.Fixture) int { return r.Server.KillAllClients(r) },
		"Cut":    func(r *fixture.Fixture) int { return r.Relay.Cut() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r := fixture.New(t, fixture.NoFallbackPoll)
				for range 3 {
					hold := r.Take(r.OtherLock())
					waiter := r.Start(r.Lock())
					r.AwaitListener()
					old := listeners(r)
					require.Positive(t, kill(r))
					r.Until(func() bool {
						young := listeners(r)
						return len(young) > 0 && !slices.ContainsFunc(young, func(id int64) bool { return slices.Contains(old, id) })
					}, "nobody listens again")
					r.Release(hold)
					r.Release(waiter.Succeeds())
				}
				r.RequireNothingLeft()
			})
		})
	}
}

// The release falls into the time in which nobody listens.
func TestReleaseDuringAnOutageOfTheSubscriptionIsNotMissed(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoFallbackPoll)
		for range 5 {
			hold := r.Take(r.OtherLock())
			waiter := r.Start(r.Lock())
			r.AwaitListener()
			late := make(chan struct{})
			trap := r.Relay.Next(subscribes, redistest.HoldRequest(late))
			require.Positive(t, r.Server.KillPubSub(t))
			trap.AwaitRequest(t)
			r.Release(hold)
			close(late)
			r.Release(waiter.Succeeds())
			r.AwaitListener()
		}
		r.RequireNothingLeft()
	})
}

// A server that is gone is an error within the wait and one command timeout, also for who has no
// wait limit, and everything works when it is back.
func TestServerThatIsDownIsAnErrorInTime(t *testing.T) {
	t.Parallel()
	for name, outage := range map[string]struct{ down, up func(r *fixture.Fixture) }{
		"Killed": {
			func(r *fixture.Fixture) { r.Server.Kill(r) },
			func(r *fixture.Fixture) { r.Server.Restart(r) },
		},
		"Frozen": {
			func(r *fixture.Fixture) { r.Server.Stop(r) },
			func(r *fixture.Fixture) { r.Server.Cont(r) },
		},
		"Unreachable": {
			func(r *fixture.Fixture) { r.Relay.Down() },
			func(r *fixture.Fixture) { r.Relay.Up(r) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r := fixture.New(t)
				outage.down(r)
				for _, wait := range []time.Duration{0, fixture.Span(100 * time.Millisecond), time.Minute} {
					began := time.Now()
					hold, err := r.Lock().TryLock(context.Background(), redlatch.WithWait(wait))
					took := time.Since(began)
					require.Error(t, err)
					require.Nil(t, hold)
					limit := min(wait, 4*fixture.CommandTimeout()) + 2*fixture.CommandTimeout()
					require.Less(t, took, limit+fixture.Span(500*time.Millisecond), "with a wait of %v", wait)
					if wait == time.Minute {
						require.NotErrorIs(t, err, redlatch.ErrNotAcquired, "a server that is down is no contention")
					}
				}
				outage.up(r)
				r.Until(func() bool {
					hold, err := r.Lock().TryLock(context.Background())
					return err == nil && hold.Unlock(context.Background()) == nil
				}, "it does not work again")
				r.RequireNothingLeft()
			})
		})
	}
}

// A waiter that is asleep when the server goes away, and comes back without the holder, has the
// lock then.
func TestWaiterSurvivesAnOutage(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, func(c *config.Config) { c.RetryAttempts = 1000 })
		r.Take(r.OtherLock())
		waiter := r.Start(r.Lock())
		r.AwaitListener()
		r.Server.Kill(t)
		r.Relay.Cut()
		select {
		case <-waiter.Done:
			require.NoError(t, waiter.Err, "the wait ended with the server")
		case <-time.After(fixture.CommandTimeout()):
		}
		r.Server.Restart(t)
		r.Release(waiter.Succeeds())
		r.RequireNothingLeft()
	})
}

// Waiters of several locks over one connection: a cut wakes each of them, and none is forgotten.
func TestCutWakesTheWaitersOfAllLocks(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const locks = 20
		r := fixture.New(t, fixture.NoFallbackPoll)
		var holds []*redlatch.Hold
		var waiters []*fixture.Call
		for i := range locks {
			name := fixture.LockName + string(rune('a'+i))
			holds = append(holds, r.Take(rlock.New(r.Other, name)))
			waiters = append(waiters, r.Start(rlock.New(r.Client, name)))
		}
		r.Until(func() bool { return len(r.Server.Channels(t)) == locks }, "not all listen")
		r.Relay.Cut()
		for _, h := range holds {
			r.Release(h)
		}
		for _, w := range waiters {
			r.Release(w.Succeeds())
		}
		r.RequireNothingLeft()
	})
}

// The lock comes while the waiter pauses because another server shall have its channel.
func TestHandOffToAWaiterWithoutASubscriptionIsNotMissed(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.LongHandOff, fixture.NoFallbackPoll)
		hold := r.Take(r.Lock())
		r.Relay.Next(subscribes, redistest.AnswerError("MOVED 1 "+r.Server.Addr()))
		r.Relay.Next(subscribes, redistest.SwallowRequest())
		r.Relay.Next(fixture.RunsScript("acquire"), redistest.Pass())
		second := r.Relay.Next(fixture.RunsScript("acquire"), redistest.Pass())
		waiter := r.Start(r.Lock())
		second.AwaitReply(t)
		<-time.After(10 * time.Millisecond) // in the pause
		r.Release(hold)
		r.Release(waiter.Succeeds())
	})
}
