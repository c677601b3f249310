package faults_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// A request can arrive long after its client gave up. That it then changes nothing is tested for
// each script by package lua, and for each call by the fault RequestTooLate. Here are those for
// which a client must do more.

// delayed lets act send a request that the relay cuts off, and returns it. act is over, and
// everything in doubt settled.
func delayed(r *fixture.Fixture, fits func([]string) bool, act func()) []string {
	r.Helper()
	trap := r.Relay.Next(fits, redistest.CutRequest())
	act()
	return trap.AwaitRequest(r)
}

// arrives delivers a request late, and says that it changes nothing in Redis and tells nobody
// anything.
func arrives(r *fixture.Fixture, cmd []string) {
	r.Helper()
	heard := r.Server.Record(r, "*")
	before := r.Server.Snapshot(r)
	_, err := r.Server.TryDo(cmd...)
	require.NoError(r, err)
	after := r.Server.Snapshot(r)
	require.Equal(r, before.Content(), after.Content())
	for _, entry := range after.Entries {
		was, _ := before.Get(entry.Key)
		require.LessOrEqual(r, entry.TTL, was.TTL, entry.Key)
		require.Greater(r, entry.TTL, was.TTL-10*time.Second, entry.Key)
	}
	require.Empty(r, heard.Messages(r))
}

func TestAcquireThatArrivesAfterItWasGivenUpTakesNothing(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoRetry)
		var first, second []string
		first = delayed(r, fixture.RunsScript("acquire"), func() {
			second = delayed(r, fixture.RunsScript("acquire"), func() { // the one attempt asks again over a new connection
				_, err := r.Lock().TryLock(context.Background())
				require.Error(t, err)
			})
		})
		settled(r)
		arrives(r, first)
		arrives(r, second)
		require.Empty(t, r.LockEntries())
		r.Release(r.Take(r.OtherLock()))
	})
}

// A renewal has no latch: it only ever lengthens a lease, and that of its own holder.
func TestRenewalThatArrivesLateDoesNotShortenTheLease(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r, _ := fixture.NewWatched(t)
		hold := r.Take(r.Lock())
		late := r.Relay.Next(fixture.RunsScript("renew_one"), redistest.Pass()).AwaitRequest(t)
		require.NoError(t, hold.Extend(context.Background(), time.Hour))
		arrives(r, late)
		r.RequireTrustWithinTTL(hold)
		r.Release(hold)
		arrives(r, late)
		require.Empty(t, r.LockEntries())
	})
}

// A tombstone lasts 2 minutes. The manual names a later arrival as a way to two owners.
func TestExtendIsBlockedOnlyWithinTwoMinutes(t *testing.T) {
	t.Parallel()
	for late, twoOwners := range map[time.Duration]bool{115 * time.Second: false, 130 * time.Second: true} {
		t.Run(late.String(), func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r := fixture.New(t, fixture.Watchdog(time.Hour))
				hold := r.Take(r.Lock())
				extend := delayed(r, redistest.SendsScript("4321"), func() { _ = hold.Extend(t.Context(), 4321*time.Millisecond) })
				require.NoError(t, hold.Extend(t.Context(), time.Hour))
				time.Sleep(late)
				r.Server.Do(r, extend...)
				time.Sleep(5 * time.Second)
				require.NoError(t, hold.Err())
				_, err := r.OtherLock().TryLock(t.Context())
				if twoOwners {
					require.NoError(t, err)
				} else {
					require.ErrorIs(t, err, redlatch.ErrNotAcquired)
				}
			})
		})
	}
}

func TestReleaseThatArrivesLateDoesNotFreeTheNextHoldOfItsOwner(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		ctx := redlatch.WithOwner(context.Background(), r.Client.NewOwner())
		hold := r.TakeAs(ctx, r.Lock())
		late := delayed(r, fixture.RunsScript("release"), func() { r.Release(hold) })
		again := r.TakeAs(ctx, r.Lock())
		arrives(r, late)
		r.RequireSoleHolder(again, 1)
		r.Release(again)
	})
}

// Otherwise nobody would wake the waiter, though the lock is free.
func TestLeavingThatArrivesLateDoesNotTakeItsOwnerOutOfTheQueueAgain(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		holder := r.Take(fairlock.New(r.Other, fixture.LockName))
		lock, owner := fairlock.New(r.Client, fixture.LockName), redlatch.WithThreadID(t.Context(), 7)
		queued := func() bool { return r.Server.Do(t, "LLEN", "redisson_lock_queue:{"+fixture.LockName+"}").Int() == 1 }
		ctx, giveUp := context.WithCancel(owner)
		waiter := r.StartAs(ctx, lock)
		r.Until(queued, "the waiter in the queue")
		late := delayed(r, fixture.RunsScript("fair_leave"), func() {
			giveUp()
			require.ErrorIs(t, waiter.Ends(), context.Canceled)
			settled(r)
		})
		r.Until(func() bool { return !queued() }, "the waiter has left")
		again := r.StartAs(owner, lock)
		r.Until(queued, "the waiter in the queue again")
		arrives(r, late)
		r.Release(holder)
		r.Release(again.Succeeds())
	})
}

// A waiter gives up just when the lock becomes free for it. Then the answer to its leaving names
// the next waiter, which nobody else wakes.
func TestLeavingWhoseReplyWasLostWakesTheNextWaiter(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		holder := r.Take(fairlock.New(r.Other, fixture.LockName))
		asked := func() int64 { return r.Server.CommandStats(t)["evalsha"] }
		before := asked()
		first := r.Queue(fairlock.New(r.Client, fixture.LockName))
		r.Until(func() bool { return len(r.Server.Channels(t)) == 1 }, "the first waiter does not listen")
		next := r.Queue(fairlock.New(fixture.Open(t, r.Server.URL(), fixture.NoFallbackPoll), fixture.LockName))
		r.Until(func() bool { return len(r.Server.Channels(t)) == 2 }, "the second waiter does not listen")
		r.Until(func() bool { return asked() >= before+4 }, "each one asks once more when it listens")
		r.Relay.OnMessage(func(redistest.Message) bool { return false }) // it comes when the first one has gone
		r.Release(holder)
		r.Relay.Next(fixture.RunsScript("fair_leave"), redistest.LoseReply())
		first.GiveUp(context.Canceled)
		require.Error(t, first.Ends())
		r.Release(next.Succeeds())
	})
}

// While a request is in doubt that could end a lease early, nothing is built upon it: not even if
// the next request succeeds.
func TestNothingIsBuiltUponARequestInDoubt(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoRetry)
		hold := r.Take(r.Lock(), redlatch.WithLease(time.Hour))
		r.Relay.OnRequest(func(cmd []string) redistest.Action {
			if fixture.RunsScript("settle")(cmd) {
				return redistest.AnswerError("LOADING Redis is loading the dataset in memory")
			}
			return redistest.Pass()
		})
		trap := r.Relay.Next(fixture.RunsScript("reenter"), redistest.CutRequest())
		require.Error(t, hold.Extend(context.Background(), time.Minute))
		late := trap.AwaitRequest(t)
		_ = hold.Extend(context.Background(), 2*time.Hour)
		_, err := r.Server.TryDo(late...)
		require.NoError(t, err)
		r.RequireTrustWithinTTL(hold)
		r.Relay.OnRequest(nil)
		r.Release(hold)
		r.RequireNothingLeft()
	})
}

// A renewal does not help while a request is in doubt that could end the lease early.
func TestRenewalIsNotTrustedWhileARequestIsInDoubt(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r, _ := fixture.NewWatched(t, fixture.NoRetry)
		hold := r.Take(r.Lock())
		r.Relay.OnRequest(func(cmd []string) redistest.Action {
			if fixture.RunsScript("settle")(cmd) {
				return redistest.AnswerError("LOADING Redis is loading the dataset in memory")
			}
			return redistest.Pass()
		})
		extension := r.Relay.Next(fixture.RunsScript("reenter"), redistest.CutRequest())
		require.Error(t, hold.Extend(context.Background(), fixture.ShortWatchdog()*3/4))
		late := extension.AwaitRequest(t)
		for range 2 { // with the second one the client has seen the answer to the first
			r.Relay.Next(fixture.RunsScript("renew"), redistest.Pass()).AwaitRequest(t)
		}
		_, err := r.Server.TryDo(late...)
		require.NoError(t, err)
		r.RequireTrustWithinTTL(hold)
		r.Relay.OnRequest(nil)
	})
}

// forces is what all kinds of locks have but multi-locks.
type forces interface {
	ForceUnlock(ctx context.Context) (bool, error)
}

// A forced release has no latch either. It has a latest time: after that the server ignores it, and
// the call does not return before.
func TestForcedReleaseThatArrivesLateDoesNotFreeTheNextHolder(t *testing.T) {
	t.Parallel()
	for name, lock := range fixture.EveryKind() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r := fixture.New(t)
				client, ok := lock(r.Client, fixture.LockName).(forces)
				if !ok {
					return
				}
				_, err := client.ForceUnlock(context.Background()) // the server knows the script then
				require.NoError(t, err)
				ctx := redlatch.WithThreadID(context.Background(), 47)
				stuck := r.TakeAs(ctx, lock(r.Other, fixture.LockName))
				r.Relay.Next(redistest.SendsScript(), redistest.Pass()) // asks for the time
				late := delayed(r, redistest.SendsScript(), func() {
					_, err := client.ForceUnlock(context.Background())
					require.ErrorIs(t, err, redlatch.ErrUnavailable)
				})
				r.Release(stuck)
				next := r.TakeAs(ctx, lock(r.Other, fixture.LockName))
				arrives(r, late)
				r.Release(next)
			})
		})
	}
}

// The next request may take longer, so that a slow server can be asked, too.
func TestForcedReleaseThatArrivesLateIsRepeated(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		_, err := r.Lock().ForceUnlock(context.Background()) // the server knows the script then
		require.NoError(t, err)
		hold := r.Take(r.Lock())
		r.Relay.Next(fixture.RunsScript("force_release"), redistest.Pass())
		late := make(chan struct{})
		held := r.Relay.Next(fixture.RunsScript("force_release"), redistest.HoldRequest(late))
		force := fixture.Go(t, func() error {
			freed, err := r.Lock().ForceUnlock(context.Background())
			require.True(t, freed)
			return err
		})
		held.AwaitRequest(t)
		time.AfterFunc(200*time.Millisecond, func() { close(late) })
		require.NoError(t, force.Ends())
		require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
	})
}

// forceWithSlowAnswer begins a forced release of a lock that somebody holds. Its first request has
// been answered, and the answer is on its way until the channel is closed.
func forceWithSlowAnswer(r *fixture.Fixture, ctx context.Context) (force *fixture.Call, arrives chan struct{}) {
	r.Helper()
	arrives = make(chan struct{})
	asks := r.Relay.Next(fixture.RunsScript("force_release"), redistest.HoldReply(arrives))
	force = fixture.Go(r, func() error {
		_, err := r.Lock().ForceUnlock(ctx)
		return err
	})
	asks.AwaitReply(r)
	return force, arrives
}

// Acquisitions have a connection of their own here. So this client can get the lock while it waits
// for the server's time.
func TestForcedReleaseEndsAHoldThatBeganMeanwhile(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.NewReplicated(t, patient)
		before := r.Take(r.OtherLock())
		force, arrives := forceWithSlowAnswer(r, context.Background())
		r.Release(before)
		hold := r.Take(r.Lock())
		<-time.After(200 * time.Millisecond) // the next request has as much time as this answer
		close(arrives)
		require.NoError(t, force.Ends())
		require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
		r.Release(r.Take(r.OtherLock()))
	})
}

// After a slow answer the next request has more time, but not beyond the caller's deadline.
func TestForcedReleaseOnASlowServerEndsWithItsDeadline(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, patient)
		r.Take(r.OtherLock())
		const slow = 2 * time.Second
		ctx, cancel := context.WithTimeout(context.Background(), slow*3/2)
		defer cancel()
		force, arrives := forceWithSlowAnswer(r, ctx)
		r.Relay.Next(fixture.RunsScript("force_release"), redistest.SwallowRequest())
		<-time.After(slow)
		close(arrives)
		require.ErrorIs(t, force.Ends(), context.DeadlineExceeded)
		require.Less(t, force.Took, slow*2-slow/10)
	})
}
