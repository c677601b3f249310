package multilock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

func TestServerThatDoesNotAnswerCostsAboutOneCommandTimeout(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		p := s.process(t, func(c *config.Config) { c.Timeout = answerTime })
		p.warm(t)
		s.of[0].Stop(t)
		for _, opts := range waits {
			began := time.Now()
			hold, err := p.Lock.Lock(t.Context(), opts...)
			require.NoError(t, err)
			require.Less(t, time.Since(began), 2*answerTime)
			fixture.Release(t, hold)
			require.Less(t, time.Since(began), 3*answerTime)
		}
		s.of[0].Cont(t)
		fixture.AwaitNothingLeft(t, s.of...)
	})
}

// Each server restarts without its data in turn. At the end none has what it granted at first, and
// the lock was held by a majority all the time.
func TestMemberThatLostItsDataIsTakenAgain(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		hold := fixture.Take(t, s.process(t, fixture.Watchdog(fixture.ShortWatchdog())).Lock)
		for _, server := range s.of {
			server.Kill(t)
			server.Restart(t)
			fixture.Until(t, func() bool { return s.holders(t) == 3 })
		}
		require.NoError(t, hold.Err())
		fixture.Release(t, hold)
		fixture.AwaitNothingLeft(t, s.of...)
	})
}

// The wait limit of the call has passed long ago.
func TestSlowMemberIsTakenAgainAfterTheWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var members []redlatch.Locker
		var servers []*redlatchtest.Server
		for range 3 {
			servers = append(servers, redlatchtest.New(t))
			members = append(members, rlock.New(servers[len(servers)-1].Client(), key))
		}
		hold := redlatchtest.Hold(t, redOf(members), redlatch.WithWait(time.Second))
		servers[0].Lose()
		servers[0].Delay(200 * time.Millisecond)
		time.Sleep(time.Minute)
		require.Contains(t, servers[0].Keys(), key)
		require.NoError(t, hold.Unlock(t.Context()))
	})
}

func TestServerThatIsDeadCostsNothing(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		p := s.process(t)
		p.warm(t)
		s.relays[1].Down()
		// Another process does not know of the dead server.
		other := multilock.NewRed(
			rlock.New(fixture.Open(t, s.of[0].URL()), key), rlock.New(fixture.Open(t, s.of[2].URL()), key))
		for _, opts := range waits {
			began := time.Now()
			hold, err := p.Lock.Lock(t.Context(), opts...)
			require.NoError(t, err)
			require.Less(t, time.Since(began), time.Second, "the pause of a retry alone is longer")
			require.Equal(t, 2, s.holders(t))
			fixture.IsHeld(t, other)
			fixture.Release(t, hold)
			require.Zero(t, s.holders(t))
		}
	})
}

func TestSlowServerIsWaitedForAndHeld(t *testing.T) {
	t.Parallel()
	s := startServers(t)
	p := s.process(t)
	p.warm(t)
	answer := make(chan struct{})
	slow := s.relays[2].Next(redistest.SendsScript(key), redistest.HoldReply(answer))
	waiter := fixture.Start(t, p.Lock)
	slow.AwaitReply(t)
	close(answer)
	hold := waiter.Succeeds()
	require.Equal(t, 3, s.holders(t))
	require.Equal(t, key, p.Name())
	require.Equal(t, p.clients[1].ID(), hold.Owner().ClientID(), "the first member that redOf lists")
	fixture.IsHeld(t, s.process(t).Lock)
	fixture.Release(t, hold)
	require.Zero(t, s.holders(t))
}

func TestMajorityOfDeadServersIsAnErrorThatNamesThem(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		p := s.process(t, fixture.Hasty, fixture.OneRetry)
		p.warm(t)
		s.relays[0].Down()
		s.relays[2].Down()
		for _, opts := range waits {
			_, err := p.Lock.Lock(t.Context(), opts...)
			require.NotErrorIs(t, err, redlatch.ErrNotAcquired, "broken servers are no contention")
			for _, words := range []string{p.member(0), p.member(2), "refused"} {
				require.ErrorContains(t, err, words)
			}
			require.NotContains(t, err.Error(), p.member(1))
			require.Zero(t, s.holders(t))
		}
	})
}

func TestWaiterSucceedsWhenAMajorityComesBack(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		p := s.process(t)
		p.Paced(5 * brisk)
		s.relays[0].Down()
		s.relays[2].Down()
		waiter := fixture.Start(t, p.Lock)
		for range 3 {
			p.seen.Await(t, redlatch.EventNotAcquired, key)
		}
		s.relays[2].Up(t)
		hold := waiter.Succeeds()
		require.Equal(t, 2, s.holders(t))
		fixture.Release(t, hold)
	})
}

// Neither the dead server nor the other holder alone would prevent a majority, so waiting makes
// sense.
func TestDeadServerAndAnotherHolderTogetherAreContention(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		here, there := s.process(t, fixture.NoFallbackPoll), s.process(t)
		s.relays[0].Down()
		rival := fixture.Take(t, there.members[1])
		_, err := here.TryLock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		require.ErrorContains(t, err, here.member(0))
		require.ErrorContains(t, err, here.member(1))
		waiter := fixture.Start(t, here.Lock)
		fixture.AwaitWaiter(t, s.of[1], key)
		fixture.Release(t, rival)
		fixture.Release(t, waiter.Succeeds())
		require.Zero(t, s.holders(t))
	})
}

func TestMinorityOfAnotherOwnerIsNeitherNeededNorFreed(t *testing.T) {
	t.Parallel()
	s := startServers(t)
	here, there := s.process(t), s.process(t)
	for _, member := range there.members {
		rival := fixture.Take(t, member)
		for _, opts := range [][]redlatch.AcquireOption{nil, {redlatch.WithLease(time.Minute)}, {redlatch.WithWait(0)}} {
			hold, err := here.Lock.Lock(t.Context(), opts...)
			require.NoError(t, err)
			fixture.Release(t, hold)
			require.NoError(t, rival.Err())
			require.Equal(t, 1, s.holders(t))
		}
		fixture.Release(t, rival)
		fixture.AwaitNothingLeft(t, s.of...)
	}
}

func TestLossOfAMinorityIsTolerated(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		p := s.process(t)
		hold := fixture.Take(t, p.Lock)
		whole := hold.ValidUntil()
		forceUnlock(t, p.members[0])
		require.NoError(t, hold.Err())
		require.NoError(t, hold.Context().Err())
		require.False(t, hold.ValidUntil().IsZero())
		require.False(t, hold.ValidUntil().After(whole.Add(time.Second)))
		require.NoError(t, hold.Extend(t.Context(), time.Hour))
		require.NoError(t, hold.Unlock(t.Context()), "a majority has held to the end")
		fixture.AwaitNothingLeft(t, s.of...)
	})
}

func TestLossOfTheMajorityIsALossAndSaysWhy(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		p := s.process(t)
		hold := fixture.Take(t, p.Lock)
		forceUnlock(t, p.members[0])
		require.NoError(t, hold.Err())
		forceUnlock(t, p.members[2])
		fixture.RequireLost(t, hold, redlatch.ErrLost)
		for _, words := range []string{p.member(0), p.member(2), "by force"} {
			require.ErrorContains(t, context.Cause(hold.Context()), words)
		}
		require.Equal(t, 1, s.holders(t))
		require.ErrorIs(t, hold.Extend(t.Context(), time.Hour), redlatch.ErrLost)
		require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost)
		fixture.AwaitNothingLeft(t, s.of...)
	})
}

// A member that was never held counts as lost.
func TestHoldOfABareMajorityIsLostWithAnyMember(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		here, there := s.process(t), s.process(t)
		rival := fixture.Take(t, there.members[1])
		hold := fixture.Take(t, here.Lock)
		forceUnlock(t, here.members[0])
		fixture.RequireLost(t, hold, redlatch.ErrLost)
		require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost)
		fixture.Release(t, rival)
	})
}

func TestRedIsValidAsLongAsAMajority(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		var members []redlatch.Locker
		for i, timeout := range []time.Duration{time.Minute, 10 * time.Second, 30 * time.Second} {
			members = append(members, rlock.New(fixture.Open(t, s.of[i].URL(), fixture.Watchdog(timeout)), key))
		}
		hold := fixture.Take(t, redOf(members))
		left := time.Until(hold.ValidUntil())
		require.LessOrEqual(t, left, 30*time.Second, "two of them can be trusted so long")
		require.Greater(t, left, 20*time.Second)
		forceUnlock(t, members[2])
		require.LessOrEqual(t, time.Until(hold.ValidUntil()), 10*time.Second)
		fixture.Release(t, hold)
	})
}

// The Redlock algorithm: lease − time spent − drift must be left.
func TestRedWithoutValidityLeftFailsAndIsUndone(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		p := s.process(t)
		p.warm(t)
		late := make(chan struct{})
		s.relays[1].Next(redistest.SendsScript(key), redistest.HoldRequest(late))
		s.relays[2].Next(redistest.SendsScript(key), redistest.HoldRequest(late))
		try := fixture.Go(t, func() error {
			_, err := p.TryLock(t.Context(), redlatch.WithLease(time.Second))
			return err
		})
		p.seen.Await(t, redlatch.EventLost, key)
		close(late)
		require.ErrorIs(t, try.Fails(), redlatch.ErrUnavailable)
		fixture.AwaitNothingLeft(t, s.of...)
	})
}

func TestRedLeaseIsTheOneAskedForOnEveryServer(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		p := s.process(t)
		hold := fixture.Take(t, p.Lock, redlatch.WithLease(time.Hour))
		for _, server := range s.of {
			fixture.RequireLease(t, server, key, time.Hour)
		}
		require.NoError(t, hold.Extend(t.Context(), time.Minute))
		for _, server := range s.of {
			fixture.RequireLease(t, server, key, time.Minute)
		}
		require.LessOrEqual(t, time.Until(hold.ValidUntil()), time.Minute)
		fixture.Release(t, hold)
	})
}

func TestExtendAndUnlockDoWithoutAServerThatDoesNotAnswer(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		p := s.process(t, func(c *config.Config) { c.Timeout = answerTime })
		p.warm(t)
		hold := fixture.Take(t, p.Lock, redlatch.WithLease(time.Minute))
		s.of[1].Stop(t)
		began := time.Now()
		require.NoError(t, hold.Extend(t.Context(), time.Hour))
		require.Greater(t, time.Until(hold.ValidUntil()), 50*time.Minute)
		require.NoError(t, hold.Unlock(t.Context()))
		require.Less(t, time.Since(began), 4*answerTime, "it waits for no retry")
		s.of[1].Cont(t)
		fixture.AwaitNothingLeft(t, s.of...)
	})
}

func TestUnlockReportsMembersThatMayStayHeld(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		p := s.process(t, fixture.Hasty, fixture.OneRetry)
		hold := fixture.Take(t, p.Lock)
		s.relays[0].Down()
		s.relays[1].Down()
		err := hold.Unlock(t.Context())
		require.ErrorContains(t, err, p.member(0))
		require.ErrorContains(t, err, p.member(1))
		require.NotErrorIs(t, err, redlatch.ErrLost)
		s.relays[0].Up(t)
		s.relays[1].Up(t)
		fixture.AwaitNothingLeft(t, s.of...)
		require.NoError(t, hold.Unlock(t.Context()), "the release is confirmed")
		require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrNotHeld)
	})
}

func TestFrozenMinorityIsNoLossAndAFrozenMajorityIs(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		p := s.process(t, fixture.Watchdog(fixture.Span(900*time.Millisecond)))
		hold := fixture.Take(t, p.Lock)
		s.of[2].Stop(t)
		p.seen.Await(t, redlatch.EventLost, key) // the frozen member's
		require.NoError(t, hold.Err())
		s.of[0].Stop(t)
		fixture.RequireLost(t, hold, redlatch.ErrLost)
		s.of[0].Cont(t)
		s.of[2].Cont(t)
		require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost)
		fixture.AwaitNothingLeft(t, s.of...)
	})
}

// Callers that come at the same moment must not split the members among them again and again, also
// if each lists the servers in an order of its own.
func TestManyCallersGetTheMajorityOneAfterTheOther(t *testing.T) {
	t.Parallel()
	for what, c := range map[string]struct {
		callers, turns int
		dead           bool
	}{"AllServers": {8, size.Sampled(10, 2), false}, "OneIsDead": {4, size.Sampled(5, 2), true}} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				s := startServers(t)
				var locks []*multilock.Lock
				for i := range c.callers {
					m, first := s.process(t).members, i%len(s.of)
					locks = append(locks, multilock.NewRed(rotated(m, first)...))
				}
				if c.dead {
					s.relays[0].Down()
				}
				takeTurns(t, c.turns, locks...)
				fixture.AwaitNothingLeft(t, s.of...)
			})
		})
	}
}

// Two members are missing, so that it holds the first one while it waits.
func TestRedWaiterThatLeavesHoldsNoMember(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		here, there := s.process(t), s.process(t)
		rivals := []*redlatch.Hold{fixture.Take(t, there.members[1]), fixture.Take(t, there.members[2])}
		waiter := fixture.Start(t, here.Lock)
		fixture.AwaitWaiter(t, s.of[1], key)
		waiter.GiveUp(fixture.ErrCallerLeft)
		err := waiter.Fails()
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorIs(t, err, fixture.ErrCallerLeft)
		require.NotErrorIs(t, err, redlatch.ErrNotAcquired)
		require.Equal(t, 2, s.holders(t))

		began := time.Now()
		_, err = here.TryLock(t.Context(), redlatch.WithWait(time.Second))
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		require.GreaterOrEqual(t, time.Since(began), time.Second, "it waits as long as it may")
		require.Less(t, time.Since(began), 4*time.Second)
		require.Equal(t, 2, s.holders(t))
		fixture.Release(t, rivals...)
		fixture.AwaitNothingLeft(t, s.of...)
	})
}

func TestRedMemberWhoseAnswerWasLostIsNotLeftHeld(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		p := s.process(t, fixture.Hasty, fixture.OneRetry)
		p.warm(t)
		answer := make(chan struct{})
		lost := s.relays[1].Next(redistest.SendsScript(key), redistest.HoldReply(answer))
		hold := fixture.Take(t, p.Lock)
		lost.AwaitReply(t)
		fixture.Release(t, hold)
		close(answer)
		fixture.AwaitNothingLeft(t, s.of...)
	})
}

func TestOwnerHoldsARedLockWithAMajority(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := startServers(t)
		p := s.process(t, fixture.Hasty, fixture.OneRetry)
		owner := p.clients[0].NewOwner()
		ctx := redlatch.WithOwner(t.Context(), owner)
		requireHeldBy(t, p.Lock, owner, false)
		first := fixture.TakeAs(t, ctx, p.members[0])
		requireHeldBy(t, p.Lock, owner, false)
		second := fixture.TakeAs(t, ctx, p.members[2])
		requireHeldBy(t, p.Lock, owner, true)
		s.relays[1].Down()
		requireHeldBy(t, p.Lock, owner, true)
		fixture.Release(t, second)
		_, err := p.IsHeldBy(t.Context(), owner)
		require.ErrorContains(t, err, p.member(1), "its answer decides")
		fixture.Release(t, first)
		requireHeldBy(t, p.Lock, owner, false)
	})
}

// The lock is held without its first member. A second entry gets that one, too, for the same owner.
func TestSecondEntryOfARedLockHasTheOwnerOfTheFirst(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		var members []redlatch.Locker
		var servers []*redistest.Server
		for range 3 {
			server, client := fixture.StartServer(t)
			servers, members = append(servers, server), append(members, rlock.New(client, key))
		}
		red := redOf(members)
		busy := fixture.Take(t, rlock.New(fixture.Open(t, servers[0].URL()), key))
		outer := fixture.Take(t, red)
		fixture.Release(t, busy)
		inner := fixture.TakeAs(t, outer.Context(), red)
		require.Equal(t, outer.Owner().ThreadID(), inner.Owner().ThreadID())
		for _, hold := range []*redlatch.Hold{outer, inner} {
			held, err := red.IsHeldBy(t.Context(), hold.Owner())
			require.NoError(t, err)
			require.True(t, held)
		}
		fixture.Release(t, inner, outer)
	})
}
