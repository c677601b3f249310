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
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/rwlock"
)

// In these tests the server has lost holds, and no renewal comes that would show it.
func newUnwatched(t *testing.T) *fixture.Fixture {
	t.Helper()
	return fixture.New(t, patient, fixture.NoFallbackPoll, fixture.Watchdog(time.Hour), func(c *config.Config) {
		c.HandOffWindow = time.Minute
	})
}

var forAnHour = redlatch.WithLease(time.Hour)

// takeBothSides takes the write side with the options, and then the read side for an hour.
func takeBothSides(r *fixture.Fixture, opts ...redlatch.AcquireOption) (writing, reading *redlatch.Hold) {
	r.Helper()
	l, owner := rwlock.New(r.Client, fixture.LockName), redlatch.WithThreadID(r.Context(), 7)
	return r.TakeAs(owner, l.Write(), opts...), r.TakeAs(owner, l.Read(), forAnHour)
}

// startUnlocks returns when the calls have ended their holds.
func startUnlocks(r *fixture.Fixture, holds ...*redlatch.Hold) (calls []*fixture.Call) {
	r.Helper()
	for _, h := range holds {
		work := h.Context()
		calls = append(calls, r.StartUnlock(h))
		r.Within(work.Done())
	}
	return calls
}

// unlockBehindResolver unlocks the holds while the resolver settles an Extend of the first.
func unlockBehindResolver(r *fixture.Fixture, holds ...*redlatch.Hold) []*fixture.Call {
	r.Helper()
	goOn := make(chan struct{})
	r.Relay.Next(redistest.SendsScript(fixture.LockName), redistest.LoseReply())
	settle := r.Relay.Next(fixture.RunsScript("settle"), redistest.HoldRequest(goOn))
	extend := fixture.Go(r, func() error { return holds[0].Extend(context.Background(), time.Hour) })
	settle.AwaitRequest(r)
	calls := startUnlocks(r, holds...)
	close(goOn)
	require.Error(r, extend.Ends())
	return calls
}

func TestUnlockReportsALossThatTheResolverFinds(t *testing.T) {
	t.Parallel()
	for name, take := range map[string]func(r *fixture.Fixture) []*redlatch.Hold{
		"Plain": func(r *fixture.Fixture) []*redlatch.Hold { return []*redlatch.Hold{r.Take(r.Lock())} },
		"Fair": func(r *fixture.Fixture) []*redlatch.Hold {
			return []*redlatch.Hold{r.Take(fairlock.New(r.Client, fixture.LockName))}
		},
		"WaiterInTheSameProcess": func(r *fixture.Fixture) []*redlatch.Hold {
			hold := r.Take(r.Lock(), forAnHour)
			r.Queue(r.Lock())
			return []*redlatch.Hold{hold}
		},
		"BothSides": func(r *fixture.Fixture) []*redlatch.Hold {
			writing, reading := takeBothSides(r)
			return []*redlatch.Hold{reading, writing}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newUnwatched(t)
			holds := take(r)
			r.Server.Do(t, "DEL", fixture.LockName)
			for _, unlock := range unlockBehindResolver(r, holds...) {
				require.ErrorIs(t, unlock.Ends(), redlatch.ErrLost)
			}
		})
	}
}

// The first request has certainly not run, so it is not the reason why the lock is gone.
func TestUnlockReportsALossAfterARefusedRelease(t *testing.T) {
	t.Parallel()
	r := newUnwatched(t)
	hold := r.Take(r.Lock())
	r.Server.Do(t, "DEL", fixture.LockName)
	r.Relay.Next(fixture.RunsScript("release"), redistest.AnswerError("LOADING Redis is loading the dataset in memory"))
	require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost)
}

// One request is for both holds. The call that did not send it must report the loss too.
func TestTwoUnlocksBothReportALoss(t *testing.T) {
	t.Parallel()
	r, goOn := newUnwatched(t), make(chan struct{})
	owner := redlatch.WithThreadID(t.Context(), 7)
	outer, inner := r.TakeAs(owner, r.Lock()), r.TakeAs(owner, r.Lock())
	slow := r.Relay.Next(redistest.SendsScript(fixture.LockName), redistest.HoldReply(goOn))
	fixture.Go(t, func() error { return outer.Extend(context.Background(), time.Hour) }) // both wait for it
	slow.AwaitReply(t)
	r.Server.Do(t, "DEL", fixture.LockName)
	unlocks := startUnlocks(r, inner, outer)
	close(goOn)
	for _, unlock := range unlocks {
		require.ErrorIs(t, unlock.Ends(), redlatch.ErrLost)
	}
}

// The release of an old read hold finds nothing. The newer write hold was never lost.
func TestLossOfOneSideIsNotReportedForTheOther(t *testing.T) {
	t.Parallel()
	r, goOn := newUnwatched(t), make(chan struct{})
	l, owner := rwlock.New(r.Client, fixture.LockName), redlatch.WithThreadID(t.Context(), 7)
	reading := r.TakeAs(owner, l.Read())
	r.Server.Do(t, "DEL", fixture.LockName)
	writing := r.TakeAs(owner, l.Write())
	r.IsLost(reading, redlatch.ErrLost)
	slow := r.Relay.Next(fixture.RunsScript("read_release"), redistest.HoldReply(goOn))
	r.Relay.Next(fixture.RunsScript("write_release"), redistest.LoseReply())
	old := r.StartUnlock(reading)
	slow.AwaitReply(t)
	unlock := startUnlocks(r, writing)[0]
	close(goOn)
	require.ErrorIs(t, old.Ends(), redlatch.ErrLost)
	require.NoError(t, unlock.Ends())
}

// A new master can have the write hold without the read hold.
func TestWriteSideIsReleasedAfterTheReadSideWasFoundGone(t *testing.T) {
	t.Parallel()
	r := newUnwatched(t)
	writing, reading := takeBothSides(r)
	r.Server.Do(t, "HDEL", fixture.LockName, reading.Owner().String())
	unlocks := unlockBehindResolver(r, reading, writing)
	require.ErrorIs(t, unlocks[0].Ends(), redlatch.ErrLost)
	require.NoError(t, unlocks[1].Ends())
	require.Zero(t, r.Server.Do(t, "EXISTS", fixture.LockName).Int())
}

// The check of both sides shows nothing, since it fails or overlaps the release of the write side.
// After that release the next writer can come, so the check is repeated at once.
func TestCheckOfBothSidesOutlastsTheWriteHold(t *testing.T) {
	t.Parallel()
	fails := func(chan struct{}) redistest.Action { return redistest.AnswerError("LOADING Redis is loading") }
	isSlow := func(goOn chan struct{}) redistest.Action { return redistest.HoldReply(goOn) }
	for name, c := range map[string]struct {
		lease  []redlatch.AcquireOption
		script string
		action func(chan struct{}) redistest.Action
	}{
		"RenewalFails":    {nil, "rw_renew", fails},
		"RenewalOverlaps": {nil, "rw_renew", isSlow},
		"LookFails":       {[]redlatch.AcquireOption{forAnHour}, "inspect", fails},
		"LookOverlaps":    {[]redlatch.AcquireOption{forAnHour}, "inspect", isSlow},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, goOn := newUnwatched(t), make(chan struct{})
			writing, reading := takeBothSides(r, c.lease...)
			r.Server.Do(t, "HDEL", fixture.LockName, reading.Owner().String())
			r.Relay.Next(fixture.RunsScript("write_set"), redistest.AnswerError("WRONGTYPE this starts a check"))
			check := r.Relay.Next(fixture.RunsScript(c.script), c.action(goOn))
			require.ErrorIs(t, writing.Extend(t.Context(), time.Hour), redlatch.ErrWrongType)
			check.AwaitRequest(t)
			release := r.Relay.Next(redistest.SendsScript(fixture.LockName), redistest.Pass())
			unlock := r.StartUnlock(writing)
			release.AwaitRequest(t)
			close(goOn)
			require.NoError(t, unlock.Ends())
			r.IsLost(reading, redlatch.ErrLost)
		})
	}
}

// With a replica, Extend has a connection of its own, and can pass the look at the lock.
func TestCheckOfBothSidesOutlastsAnExtendThatPassesIt(t *testing.T) {
	t.Parallel()
	r, goOn := fixture.NewReplicated(t, patient, fixture.Watchdog(time.Hour)), make(chan struct{})
	writing, reading := takeBothSides(r, forAnHour)
	r.Server.Do(t, "HDEL", fixture.LockName, reading.Owner().String())
	r.Relay.Next(fixture.RunsScript("write_set"), redistest.AnswerError("WRONGTYPE this starts a check"))
	look := r.Relay.Next(fixture.RunsScript("inspect"), redistest.HoldReply(goOn))
	require.ErrorIs(t, writing.Extend(t.Context(), time.Hour), redlatch.ErrWrongType)
	look.AwaitReply(t)
	require.NoError(t, writing.Extend(t.Context(), time.Hour))
	close(goOn)
	r.IsLost(reading, redlatch.ErrLost)
}

// ForceUnlock finds no lock, and its look at the lock says nothing about the holder of this client.
func TestForceUnlockHasHoldersCheckedThatItCanNotJudge(t *testing.T) {
	t.Parallel()
	forceFindsNothing := func(r *fixture.Fixture, hold *redlatch.Hold, force func(context.Context) (bool, error)) {
		r.Server.Do(r, "DEL", fixture.LockName)
		freed, err := force(r.Context())
		require.NoError(r, err)
		require.False(r, freed)
		r.IsLost(hold, redlatch.ErrLost)
	}
	t.Run("GroupOfOtherValues", func(t *testing.T) {
		t.Parallel()
		r := newUnwatched(t)
		hold := r.Take(grouped.New(r.Client, fixture.LockName, "a", "b"), forAnHour)
		forceFindsNothing(r, hold, grouped.New(r.Client, fixture.LockName, "b", "c").ForceUnlock)
	})
	t.Run("LookFails", func(t *testing.T) {
		t.Parallel()
		r := newUnwatched(t)
		hold := r.Take(r.Lock(), forAnHour)
		r.Relay.Next(fixture.RunsScript("inspect"), redistest.AnswerError("LOADING Redis is loading"))
		forceFindsNothing(r, hold, r.Lock().ForceUnlock)
	})
}
