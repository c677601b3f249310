package faults_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

// These tests are about the read with which Unlock verifies a local hand-off.

const seriesTrip = 2 * time.Millisecond

type forcible interface {
	redlatch.Locker
	ForceUnlock(context.Context) (bool, error)
}

// passingKind is a kind of lock that has local hand-offs.
type passingKind struct {
	name    string
	suffix  string // of an owner's field in Redis
	release string // the name of the script
	of      func(*redlatch.Client) forcible
}

var passingKinds = []passingKind{
	{"plain", "", "release", func(c *redlatch.Client) forcible { return rlock.New(c, fixture.LockName) }},
	{"write", ":write", "write_release", func(c *redlatch.Client) forcible { return rwlock.New(c, fixture.LockName).Write() }},
}

// series has a holder and two waiters in one client. The first Unlock is a local hand-off. The
// second needs a script, because no call waits behind the third.
type series struct {
	*fixture.Fixture
	kind          passingKind
	lock          forcible
	first         *redlatch.Hold
	second, third *fixture.Call
}

// newDistant returns a fixture whose clients have the default timeouts.
func newDistant(t *testing.T) *fixture.Fixture {
	r := &fixture.Fixture{T: t, Server: redistest.Start(t)}
	fixture.LoadScripts(t, &r.Server.Endpoint)
	r.Relay = redistest.NewRelay(t, r.Server)
	r.Relay.RoundTrip(seriesTrip)
	r.Client = fixture.Client(t, config.Config{Servers: config.Single(r.Relay.URL()), HandOffWindow: time.Minute}, nil)
	r.Other = fixture.Client(t, config.Config{Servers: config.Single(r.Server.URL())}, nil)
	return r
}

func eachSeries(t *testing.T, name string, test func(s *series)) {
	for _, kind := range passingKinds {
		t.Run(name+"/"+kind.name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				s := &series{Fixture: newDistant(t), kind: kind}
				s.lock = kind.of(s.Client)
				s.first = s.Take(s.lock)
				s.second = s.Queue(s.lock)
				s.third = s.Queue(s.lock)
				time.Sleep(15 * seriesTrip) // a waiter with a request in flight gets no hand-off
				test(s)
			})
		})
	}
}

// handOff starts the first Unlock, and returns it together with the second hold.
func (s *series) handOff() (unlock *fixture.Call, second *redlatch.Hold) {
	s.Helper()
	began := time.Now()
	unlock = s.StartUnlock(s.first)
	second = s.second.Succeeds()
	require.Less(s, time.Since(began), seriesTrip/2, "the next holder must not wait for Redis")
	return unlock, second
}

// handOffSlowly is handOff with a read that reaches Redis only after the delay.
func (s *series) handOffSlowly(delay time.Duration) (unlock *fixture.Call, second *redlatch.Hold) {
	s.Helper()
	read := s.Relay.Next(fixture.RunsScript("inspect"), redistest.HoldRequest(closedAfter(delay)))
	unlock, second = s.handOff()
	read.AwaitRequest(s.T)
	return unlock, second
}

func closedAfter(d time.Duration) <-chan struct{} {
	c := make(chan struct{})
	time.AfterFunc(d, func() { close(c) })
	return c
}

func (s *series) thirdLeaves() {
	s.third.GiveUp(fixture.ErrCallerLeft)
	require.Error(s, s.third.Ends())
}

// intrude deletes the lock, and has the other client take it.
func (s *series) intrude() {
	s.Server.Do(s, "DEL", fixture.LockName)
	_, err := s.kind.of(s.Other).TryLock(s.Context())
	require.NoError(s, err)
}

func TestUnlockVerifiesAHandOffInOneRoundTrip(t *testing.T) {
	t.Parallel()
	eachSeries(t, "Healthy", func(s *series) {
		unlock, second := s.handOff()
		require.NoError(s, unlock.Ends())
		require.InDelta(s, seriesTrip, unlock.Took, float64(seriesTrip/2))
		s.Release(second)
	})
	eachSeries(t, "ContextHasEnded", func(s *series) {
		ctx, cancel := context.WithTimeout(s.Context(), 0)
		defer cancel()
		require.NoError(s, s.first.Unlock(ctx))
		s.Release(s.second.Succeeds())
	})
}

func TestHandOffOfALostLockFailsBothHoldersWithinARoundTrip(t *testing.T) {
	t.Parallel()
	for how, remove := range map[string]func(*series){
		"Taken":       (*series).intrude,
		"Overwritten": func(s *series) { s.Server.Do(s, "SET", fixture.LockName, "data") },
	} {
		eachSeries(t, how, func(s *series) {
			remove(s)
			unlock, second := s.handOff()
			require.ErrorIs(s, unlock.Ends(), redlatch.ErrLost)
			require.Less(s, unlock.Took, seriesTrip*3/2)
			require.ErrorIs(s, context.Cause(second.Context()), redlatch.ErrLost)
			require.ErrorIs(s, second.Unlock(s.Context()), redlatch.ErrLost)
		})
	}
}

// endsOfASeries are the ways in which the second holder removes the owner from Redis.
var endsOfASeries = map[string]func(*series, *redlatch.Hold) error{
	"Script": func(s *series, h *redlatch.Hold) error { return h.Unlock(s.Context()) },
	"Release": func(s *series, h *redlatch.Hold) error {
		s.thirdLeaves()
		return h.Unlock(s.Context())
	},
	"ReleaseWithALateReply": func(s *series, h *redlatch.Hold) error {
		s.thirdLeaves()
		s.Relay.Next(fixture.RunsScript(s.kind.release), redistest.HoldReply(closedAfter(8*seriesTrip)))
		return h.Unlock(s.Context())
	},
	"Detach": func(s *series, h *redlatch.Hold) error {
		_, err := h.Detach(s.Context(), time.Second)
		return err
	},
}

func TestReleaseThatOvertakesTheReadIsNoLoss(t *testing.T) {
	t.Parallel()
	for how, end := range endsOfASeries {
		eachSeries(t, how, func(s *series) {
			unlock, second := s.handOffSlowly(5 * seriesTrip)
			require.NoError(s, end(s, second))
			require.NoError(s, unlock.Ends())
		})
	}
	eachSeries(t, "ReleaseWithALostReply", func(s *series) {
		unlock, second := s.handOffSlowly(5 * seriesTrip)
		s.thirdLeaves()
		s.Relay.Next(fixture.RunsScript(s.kind.release), redistest.LoseReply())
		s.Release(second)
		require.NoError(s, unlock.Ends())
	})
}

func TestReleaseThatOvertakesTheReadHidesNoLoss(t *testing.T) {
	t.Parallel()
	for how, end := range endsOfASeries {
		eachSeries(t, how, func(s *series) {
			s.intrude()
			unlock, second := s.handOffSlowly(5 * seriesTrip)
			require.ErrorIs(s, end(s, second), redlatch.ErrLost)
			require.ErrorIs(s, unlock.Ends(), redlatch.ErrLost)
		})
	}
}

// The read misses the owner after its release, while that owner is acquiring the lock again.
func TestLateReadDoesNotEndTheOwnersNextHold(t *testing.T) {
	t.Parallel()
	eachSeries(t, "Released", func(s *series) {
		unlock, second := s.handOffSlowly(10 * seriesTrip)
		s.thirdLeaves()
		s.Release(second)
		time.Sleep(2 * seriesTrip)
		s.Relay.Next(redistest.SendsScript(), redistest.HoldRequest(closedAfter(10*seriesTrip)))
		again := s.TakeAs(redlatch.WithOwner(s.Context(), second.Owner()), s.lock)
		require.NoError(s, unlock.Ends())
		s.Release(again)
	})
}

// The read finds the owner, but only because the owner has acquired the lost lock again.
func TestOwnersNextHoldHidesNoLoss(t *testing.T) {
	t.Parallel()
	for how, remove := range map[string]func(*series){
		"Deleted": func(s *series) { s.Server.Do(s, "DEL", fixture.LockName) },
		"ForcedByThisClient": func(s *series) {
			_, err := s.lock.ForceUnlock(s.Context())
			require.NoError(s, err)
		},
	} {
		eachSeries(t, how, func(s *series) {
			unlock, second := s.handOffSlowly(100 * seriesTrip)
			s.thirdLeaves()
			remove(s)
			s.Within(second.Lost())
			again := s.TakeAs(redlatch.WithOwner(s.Context(), second.Owner()), s.lock)
			unlock.Waits()
			require.ErrorIs(s, unlock.Ends(), redlatch.ErrLost)
			s.Release(again)
		})
	}
}

func TestBriefTroubleAfterAHandOffFailsNeitherHolder(t *testing.T) {
	t.Parallel()
	for how, c := range map[string]struct {
		fault  redistest.Action
		within time.Duration
	}{
		"LostReply":      {redistest.LoseReply(), 300 * time.Millisecond},
		"CutRequest":     {redistest.CutRequest(), 300 * time.Millisecond},
		"DeadConnection": {redistest.SwallowRequest(), config.DefaultTimeout},
	} {
		eachSeries(t, how, func(s *series) {
			s.Relay.Next(fixture.RunsScript("inspect"), c.fault)
			unlock, second := s.handOff()
			require.NoError(s, unlock.Ends())
			require.Less(s, unlock.Took, c.within)
			s.Release(second)
		})
	}
}

// As after a release, Unlock reports in time that it has no reply, and a second call succeeds.
func TestFrozenServerLeavesAHandOffUnconfirmedButNotLost(t *testing.T) {
	t.Parallel()
	for deadline, within := range map[time.Duration]time.Duration{time.Hour: config.DefaultTimeout, 200 * time.Millisecond: 300 * time.Millisecond} {
		eachSeries(t, deadline.String(), func(s *series) {
			ctx, cancel := context.WithTimeout(s.Context(), deadline)
			defer cancel()
			s.Server.Stop(s)
			unlock := fixture.Go(s, func() error { return s.first.Unlock(ctx) })
			err := unlock.Ends()
			s.Server.Cont(s)
			require.ErrorIs(s, err, redlatch.ErrUnavailable)
			require.NotErrorIs(s, err, redlatch.ErrLost)
			require.LessOrEqual(s, unlock.Took, within+time.Millisecond)
			s.Release(s.first, s.second.Succeeds())
		})
	}
}

func TestNextHolderNoticesALossSoonIfTheReadGetsNoReply(t *testing.T) {
	t.Parallel()
	eachSeries(t, "Taken", func(s *series) {
		s.intrude()
		unlock, second := s.handOffSlowly(time.Second)
		time.Sleep(25 * seriesTrip)
		require.ErrorIs(s, second.Err(), redlatch.ErrLost)
		require.ErrorIs(s, unlock.Ends(), redlatch.ErrLost)
	})
}

// The next holder's short lease runs out during a freeze, long after the first holder's work.
func TestExpiryOfTheNextHoldIsNoLossOfTheFirst(t *testing.T) {
	t.Parallel()
	eachSeries(t, "Frozen", func(s *series) {
		s.Server.Stop(s)
		defer s.Server.Cont(s)
		unlock, second := s.handOff()
		require.Error(s, second.Extend(s.Context(), 100*time.Millisecond))
		require.ErrorIs(s, second.Err(), redlatch.ErrLost)
		require.NotErrorIs(s, unlock.Ends(), redlatch.ErrLost)
	})
}

func TestCloseDuringTheReadIsNoLoss(t *testing.T) {
	t.Parallel()
	eachSeries(t, "Closed", func(s *series) {
		unlock, _ := s.handOffSlowly(5 * seriesTrip)
		_ = s.Client.Close()
		require.NotErrorIs(s, unlock.Ends(), redlatch.ErrLost)
	})
}

// Each permit returns to Redis, so no waiter starts with one that an operator has freed.
func TestPermitThatWasFreedByItsIDReachesNoWaiter(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := newDistant(t)
		own, other := semaphore.NewExpirable(r.Client, fixture.LockName, semaphore.Total(1)), semaphore.NewExpirable(r.Other, fixture.LockName)
		first := r.Take(own)
		second := r.Queue(own)
		r.Queue(own)
		time.Sleep(15 * seriesTrip)
		held, err := other.Held(t.Context())
		require.NoError(t, err)
		r.Relay.OnMessage(func(redistest.Message) bool { return false }) // so that the other client wins
		require.NoError(t, other.ReleaseIDs(t.Context(), held[0].ID))
		rival := r.Take(other)
		r.Relay.OnMessage(nil)
		require.ErrorIs(t, first.Unlock(t.Context()), redlatch.ErrLost)
		time.Sleep(15 * seriesTrip)
		second.Waits()
		r.Release(rival)
		r.Release(second.Succeeds())
	})
}
