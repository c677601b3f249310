package faults_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// theirsDeaf is the lock of a third process, whose waiters depend on messages.
func theirsDeaf(r *fixture.Fixture) *rlock.Lock {
	r.Helper()
	return rlock.New(fixture.Open(r, r.Server.URL(), fixture.NoFallbackPoll), fixture.LockName)
}

// unlock releases a hold. When the server needs longer to confirm than one call waits, as on a busy
// machine, the next call waits again.
func unlock(r *fixture.Fixture, hold *redlatch.Hold) {
	r.Helper()
	r.Until(func() bool {
		err := hold.Unlock(context.Background())
		if err != nil {
			require.ErrorIs(r, err, redlatch.ErrUnavailable)
		}
		return err == nil
	}, "the release is not confirmed")
}

// Whatever happens to a release, it is a success to its caller when it is retried, takes effect
// once and wakes who waits.
func TestReleaseInDoubtIsDoneOnce(t *testing.T) {
	t.Parallel()
	fixture.EachFault(t, fixture.RunsScript("release"), func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		hold := r.Take(r.Lock())
		waiter := r.Start(theirsDeaf(r))
		r.AwaitListener()
		unlock(r, hold)
		late()
		next := waiter.Succeeds()
		r.RequireSoleHolder(next, 1)
		require.ErrorIs(r, hold.Unlock(context.Background()), redlatch.ErrNotHeld)
		r.Release(next)
		r.RequireNothingLeft()
	})
}

// Another call of the same owner can wait for the frozen server as well.
func TestUnlockTakesOneTimeoutAlsoBehindAnotherCallOfItsOwner(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const timeout = time.Second
		r := fixture.New(t, func(c *config.Config) { c.Timeout = timeout })
		hold, answer := r.Take(r.Lock()), make(chan struct{})
		extending := r.Relay.Next(fixture.RunsScript("reenter"), redistest.HoldReply(answer))
		extension := fixture.Go(t, func() error { return hold.Extend(context.Background(), time.Minute) })
		<-extending.Requested()
		r.Relay.OnRequest(func([]string) redistest.Action { return redistest.HoldReply(answer) })
		began := time.Now()
		require.ErrorIs(t, hold.Unlock(context.Background()), redlatch.ErrUnavailable)
		require.Less(t, time.Since(began), timeout*3/2)
		close(answer)
		require.Error(t, extension.Ends())
		r.RequireNothingLeft()
	})
}

// A hand-off by request waits for replicas, for longer than Unlock may take here.
func TestUnlockDoesNotFailBecauseAReplicaHangs(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		servers := redistest.StartReplicated(t, 1)
		r := fixture.NewOfMaster(t, servers, fixture.NoRetry, func(c *config.Config) {
			c.Timeout, c.SlavesSyncTimeout, c.HandOffWindow = time.Second, time.Second, time.Minute
		})
		hold := r.Take(r.Lock())
		waiter := r.Queue(r.Lock(), redlatch.WithLease(time.Minute)) // with a lease of its own, it needs a request
		r.AwaitListener()
		replica := servers.Replicas()[0]
		replica.Stop(t)
		defer replica.Cont(t)
		require.NoError(t, hold.Unlock(context.Background()))
		require.ErrorIs(t, waiter.Ends(), redlatch.ErrNotReplicated)
	})
}

// A lock with a minimum hold stays taken, whatever happens to its release.
func TestReleaseInDoubtKeepsTheLockForItsMinHold(t *testing.T) {
	t.Parallel()
	fixture.EachFault(t, fixture.RunsScript("keep"), func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		hold := r.Take(r.Lock(), redlatch.WithMinHold(time.Hour))
		unlock(r, hold)
		late()
		r.IsHeld(r.OtherLock())
		require.Empty(r, r.Count(hold.Owner()))
		require.Greater(r, r.Server.TTL(r, fixture.LockName), time.Hour-time.Minute)
	})
}

// Nobody has had the lock, so it is free at once.
func TestMinHoldOfAFailedAcquisitionKeepsNothing(t *testing.T) {
	t.Parallel()
	fixture.EachFault(t, fixture.RunsScript("acquire"), func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		hold, err := r.Lock().TryLock(context.Background(), redlatch.WithMinHold(time.Hour))
		late()
		if err == nil {
			r.Release(hold)
			r.IsHeld(r.OtherLock())
			return
		}
		r.RequireNothingLeft()
	}, fixture.NoRetry)
}

// One request frees the lock and wakes the next waiter. Whatever happens to it, that waiter gets
// the lock.
func TestFairReleaseInDoubtWakesTheNextWaiter(t *testing.T) {
	t.Parallel()
	fixture.EachFault(t, fixture.RunsScript("fair_release_wake"), func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		hold := r.Take(fairlock.New(r.Client, fixture.LockName))
		waiter := r.Start(fairlock.New(fixture.Open(r, r.Server.URL(), fixture.NoFallbackPoll), fixture.LockName))
		r.AwaitListener()
		require.NoError(r, hold.Unlock(context.Background()))
		late()
		r.Release(waiter.Succeeds())
		r.RequireNothingLeft()
	}, unhurried)
}

// A release that can't be confirmed goes on in the background.
func TestReleaseThatGaveUpIsDoneInTheBackground(t *testing.T) {
	t.Parallel()
	fixture.EachFault(t, fixture.RunsScript("release"), func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		hold := r.Take(r.Lock())
		err := hold.Unlock(context.Background())
		late()
		if err != nil {
			require.ErrorIs(r, err, redlatch.ErrUnavailable)
			require.ErrorContains(r, err, "not confirm the release")
		}
		require.ErrorIs(r, hold.Err(), redlatch.ErrNotHeld)
		r.RequireNothingLeft()
		r.Release(r.Take(r.OtherLock()))
	}, fixture.NoRetry)
}

// The same when the caller has no time for retries.
func TestReleaseWithDeadContextIsDoneInTheBackground(t *testing.T) {
	t.Parallel()
	fixture.EachFault(t, fixture.RunsScript("release"), func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		hold := r.Take(r.Lock())
		dead, cancel := context.WithCancel(context.Background())
		cancel()
		err := hold.Unlock(dead)
		late()
		require.NotErrorIs(r, err, redlatch.ErrLost)
		require.ErrorIs(r, hold.Err(), redlatch.ErrNotHeld)
		r.RequireNothingLeft()
	})
}

// A partial release lowers the count by one, once.
func TestPartialReleaseInDoubtLowersTheCountOnce(t *testing.T) {
	t.Parallel()
	fixture.EachFault(t, fixture.RunsScript("release"), func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		outer := r.Take(r.Lock())
		middle := r.TakeAs(outer.Context(), r.Lock())
		inner := r.TakeAs(outer.Context(), r.Lock())
		unlock(r, inner)
		late()
		r.RequireSoleHolder(outer, 2)
		r.Release(middle)
		r.RequireSoleHolder(outer, 1)
		r.Release(outer)
		r.RequireNothingLeft()
	})
}

// A partial release that could not be confirmed leaves the other holds as they are, and the last of
// them frees the lock.
func TestPartialReleaseThatGaveUpKeepsTheOtherHolds(t *testing.T) {
	t.Parallel()
	fixture.EachFault(t, fixture.RunsScript("release"), func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		outer := r.Take(r.Lock())
		inner := r.TakeAs(outer.Context(), r.Lock())
		err := inner.Unlock(context.Background())
		late()
		require.NotErrorIs(r, err, redlatch.ErrLost)
		require.ErrorIs(r, inner.Err(), redlatch.ErrNotHeld)
		require.NoError(r, outer.Err())
		r.Until(func() bool { return r.Count(outer.Owner()) == "1" }, "the count stays too high")
		r.RequireTrustWithinTTL(outer)
		r.Release(outer)
		r.RequireNothingLeft()
	}, fixture.NoRetry)
}

// The owner of a release in doubt takes the lock again: nothing of the release may hit the new
// hold.
func TestReleaseInDoubtDoesNotHitTheNextHoldOfItsOwner(t *testing.T) {
	t.Parallel()
	fixture.EachFault(t, fixture.RunsScript("release"), func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		ctx := redlatch.WithOwner(context.Background(), r.Client.NewOwner())
		hold := r.TakeAs(ctx, r.Lock())
		_ = hold.Unlock(context.Background()) // an error where it is to be done in the background
		again := r.TakeAs(ctx, r.Lock())
		late()
		settled(r)
		r.RequireSoleHolder(again, 1)
		r.Release(again)
		r.RequireNothingLeft()
	}, fixture.NoRetry)
}

// byRequest makes a hand-off need a request: the lease has to be set anew.
var byRequest = redlatch.WithMaxHold(time.Hour)

// handsOff lets waiters wait for a hold and releases it, until the fault hits the request of
// a hand-off: the lock can't be handed to a waiter that is just asking the server itself.
func handsOff(r *fixture.Fixture, ctx context.Context, check func(waiter, unlock *fixture.Call)) {
	r.Helper()
	for round := 0; !r.WasHit(); round++ {
		require.Less(r, round, 100, "no hand-off")
		hold := r.Take(r.Lock())
		waiter := r.StartAs(ctx, r.Lock(), byRequest)
		r.AwaitListener()
		settled(r)
		check(waiter, r.StartUnlock(hold))
		require.ErrorIs(r, hold.Err(), redlatch.ErrNotHeld)
	}
}

// mends lets through what the relay keeps back, if the request was hit: when its client has given
// it up, and while it tries to find out what became of it.
func mends(r *fixture.Fixture, unlock *fixture.Call, late func()) {
	select {
	case <-unlock.Done:
	case <-r.Hit:
		select {
		case <-unlock.Done:
		case <-time.After(2 * fixture.CommandTimeout()):
		}
		late()
	}
}

// releasedAtOnceOrLater accepts that a release is confirmed in the background only.
func releasedAtOnceOrLater(r *fixture.Fixture, unlock *fixture.Call) {
	r.Helper()
	if err := unlock.Ends(); err != nil {
		require.ErrorIs(r, err, redlatch.ErrUnavailable)
	}
}

// A hand-off in doubt: the one that releases has released, and the waiter has the lock, once.
func TestHandOffInDoubtArrives(t *testing.T) {
	t.Parallel()
	fixture.EachFaultOf(t, fixture.RecoverableFaults, fixture.RunsScript("hand_off"), func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		handsOff(r, context.Background(), func(waiter, unlock *fixture.Call) {
			mends(r, unlock, late)
			releasedAtOnceOrLater(r, unlock)
			next := waiter.Succeeds()
			settled(r)
			r.RequireSoleHolder(next, 1)
			r.Release(next)
		})
		r.RequireNothingLeft()
	}, fixture.LongHandOff)
}

// A waiter that gives up while it is being handed the lock leaves nothing.
func TestHandOffToAWaiterThatGivesUpLeavesNothing(t *testing.T) {
	t.Parallel()
	fixture.EachFaultOf(t, fixture.RecoverableFaults, fixture.RunsScript("hand_off"), func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		ctx, cancel := context.WithCancelCause(context.Background())
		defer cancel(nil)
		handsOff(r, ctx, func(waiter, unlock *fixture.Call) {
			select {
			case <-r.Hit:
				cancel(fixture.ErrCallerLeft)
			case <-unlock.Done: // this one was no hand-off
			}
			mends(r, unlock, late)
			if err := waiter.Ends(); err == nil {
				r.Release(waiter.Hold)
			} else {
				require.ErrorIs(r, err, fixture.ErrCallerLeft)
			}
			releasedAtOnceOrLater(r, unlock)
		})
		r.RequireNothingLeft()
		r.Release(r.Take(r.OtherLock()))
	}, fixture.LongHandOff)
}

// An extension in doubt never makes the hold believe in more than Redis has, and does not touch the
// count.
func TestExtensionInDoubtIsNotTrustedTooLong(t *testing.T) {
	t.Parallel()
	for _, shorter := range []bool{false, true} {
		name := map[bool]string{false: "Longer", true: "Shorter"}[shorter]
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.EachFault(t, fixture.RunsScript("reenter"), func(r *fixture.Fixture, _ fixture.Fault, late func()) {
				hold := r.Take(r.Lock(), redlatch.WithLease(fixture.Patience*2))
				lease := fixture.Patience * 3
				if shorter {
					lease = fixture.Patience
				}
				err := fixture.Go(r, func() error { return hold.Extend(context.Background(), lease) }).Ends()
				r.RequireTrustWithinTTL(hold)
				late()
				settled(r)
				r.RequireTrustWithinTTL(hold)
				if err == nil {
					r.RequireSoleHolder(hold, 1)
				}
				r.Release(hold)
				r.RequireNothingLeft()
			}, fixture.NoRetry)
		})
	}
}

// Redis is told to refuse the message, and not the release: the lock is free, and the error says
// what is amiss.
func TestReleaseThatMayNotTellIsARelease(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithUser(`locker on >secret ~* &* +@all`))
	client := fixture.Open(t, "redis://locker:secret@"+server.Addr())
	server.Do(t, "ACL", "SETUSER", "locker", "resetchannels")
	l := rlock.New(client, fixture.LockName)
	hold, err := l.TryLock(context.Background())
	require.NoError(t, err)
	err = hold.Unlock(context.Background())
	require.ErrorContains(t, err, "released")
	require.ErrorContains(t, err, fixture.LockChannel)
	require.NotErrorIs(t, err, redlatch.ErrLost)
	require.Empty(t, server.Snapshot(t).Entries)

	hold, err = l.TryLock(context.Background())
	require.NoError(t, err)
	freed, err := l.ForceUnlock(context.Background())
	require.ErrorContains(t, err, fixture.LockChannel)
	require.True(t, freed)
	require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
	require.Empty(t, server.Snapshot(t).Entries)
}

// A reader that leaves others in the lock makes two requests. Both together take one command
// timeout at most.
func TestReaderLeavesWithinOneTimeout(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const timeout = 2 * time.Second
		r := fixture.New(t, func(c *config.Config) { c.Timeout = timeout })
		l := rwlock.New(r.Client, fixture.LockName)
		staying, leaving := r.Take(l.Read()), r.Take(l.Read())
		late := make(chan struct{})
		r.Relay.Next(fixture.RunsScript("read_release"), redistest.HoldReply(late))
		trim := r.Relay.Next(fixture.RunsScript("read_trim"), redistest.SwallowRequest())
		unlock := r.StartUnlock(leaving)
		<-time.After(timeout / 2)
		close(late)
		require.NoError(t, unlock.Ends())
		trim.AwaitRequest(t)
		require.Less(t, unlock.Took, timeout+fixture.Span(timeout/5))
		r.Release(staying)
	})
}

// isBusy makes the server refuse all scripts until the function is called that it returns.
func isBusy(r *fixture.Fixture) (works func()) {
	r.Relay.OnRequest(func(cmd []string) redistest.Action {
		if redistest.SendsScript()(cmd) {
			return redistest.AnswerError("BUSY Redis is busy running a script")
		}
		return redistest.Pass()
	})
	return func() { r.Relay.OnRequest(nil) }
}

// A writer that reads, too, releases something of both sides while the server is busy. What it
// keeps stays valid.
func TestRefusedReleasesOfBothSidesKeepTheOtherHolds(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		l := rwlock.New(r.Client, fixture.LockName)
		outer := r.Take(l.Write())
		inner := r.TakeAs(outer.Context(), l.Write())
		reader := r.TakeAs(outer.Context(), l.Read())
		works := isBusy(r)
		require.ErrorIs(t, inner.Unlock(context.Background()), redlatch.ErrUnavailable)
		require.ErrorIs(t, reader.Unlock(context.Background()), redlatch.ErrUnavailable)
		works()
		unlock(r, inner)
		unlock(r, reader)
		r.Release(outer)
		r.RequireNothingLeft()
	})
}

// A release tries to hand the lock off first. When the server refuses that until its time is over,
// as it does while the slot moves, the release proper gets no second timeout.
func TestRefusedHandOffAndReleaseTakeOneTimeoutTogether(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const timeout = 3200 * time.Millisecond // the pauses between the tries fill most of the hand-off's part
		r := fixture.New(t, fixture.LongHandOff, func(c *config.Config) { c.Timeout = timeout })
		hold := r.Take(r.Lock())
		waiter := r.Start(r.Lock(), byRequest)
		r.AwaitListener()
		settled(r)
		handsOff, releases := fixture.RunsScript("hand_off"), fixture.RunsScript("release")
		r.Relay.OnRequest(func(cmd []string) redistest.Action {
			switch {
			case handsOff(cmd):
				return redistest.AnswerError("TRYAGAIN Multiple keys request during rehashing of slot")
			case releases(cmd):
				return redistest.SwallowRequest()
			default:
				return redistest.Pass()
			}
		})
		unlock := r.StartUnlock(hold)
		require.ErrorIs(t, unlock.Ends(), redlatch.ErrUnavailable)
		require.Less(t, unlock.Took, timeout*5/4)
		r.Relay.OnRequest(nil)
		r.Release(waiter.Succeeds())
	})
}
