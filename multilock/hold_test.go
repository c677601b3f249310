package multilock_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

func TestReleaseNamesLostMembersAndReleasesTheOthers(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	for _, c := range []struct {
		lost  []string
		named []string
	}{
		{[]string{"a"}, []string{"member 1"}},
		{[]string{"a", "c"}, []string{"member 1", "member 3"}},
	} {
		hold := fixture.Take(t, all(client, "a", "b", "c"))
		server.Do(t, append([]string{"DEL"}, c.lost...)...)
		err := hold.Unlock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrLost)
		for _, member := range c.named {
			require.ErrorContains(t, err, member)
		}
		require.NotContains(t, err.Error(), "member 2")
		require.NotContains(t, err.Error(), "\n")
		fixture.RequireNothingLeft(t, server)
		require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrNotHeld)
	}
}

// The member of a server that does not answer is released when the server is back.
func TestReleaseGoesOnPastAServerThatDoesNotAnswer(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		one, here := fixture.StartServer(t, fixture.Hasty, fixture.OneRetry)
		two, there := fixture.StartServer(t, fixture.Hasty, fixture.OneRetry)
		hold := fixture.Take(t, multilock.New(rlock.New(there, "b"), rlock.New(here, "a")))
		two.Stop(t)
		err := hold.Unlock(t.Context())
		require.ErrorContains(t, err, "member 1")
		require.NotErrorIs(t, err, redlatch.ErrLost)
		fixture.RequireNothingLeft(t, one)
		two.Cont(t)
		fixture.AwaitNothingLeft(t, two)
		require.NoError(t, hold.Unlock(t.Context()), "the release is confirmed")
		require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrNotHeld)
	})
}

func TestHoldIsLostWithAnyMemberAndSaysWhich(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t, fixture.Watchdog(fixture.Span(600*time.Millisecond)))
		hold := fixture.Take(t, all(client, "a", "b"))
		require.NoError(t, hold.Err())
		server.Do(t, "DEL", "b")
		fixture.RequireLost(t, hold, redlatch.ErrLost)
		why := context.Cause(hold.Context())
		require.ErrorContains(t, why, "member 2")
		require.ErrorContains(t, why, `"b"`)
		require.ErrorContains(t, why, "no such holder")
		require.NotContains(t, why.Error(), "member 1")

		fixture.IsHeld(t, rlock.New(client, "a")) // until the holder releases it
		require.ErrorIs(t, hold.Extend(t.Context(), time.Minute), redlatch.ErrLost)
		require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost)
		fixture.RequireNothingLeft(t, server)
	})
}

func TestLossOfAMemberIsNoticedAtOnce(t *testing.T) {
	t.Parallel()
	one, two, _, there, l := twoServers(t)
	for what, lose := range map[string]func(h *redlatch.Hold){
		"Extend finds it out": func(h *redlatch.Hold) {
			two.Do(t, "DEL", "b")
			err := h.Extend(t.Context(), 2*time.Hour)
			require.ErrorIs(t, err, redlatch.ErrLost)
			require.ErrorContains(t, err, "member 2")
		},
		"forced": func(h *redlatch.Hold) {
			forceUnlock(t, rlock.New(there, "b"))
			require.ErrorIs(t, h.Context().Err(), context.Canceled)
		},
	} {
		hold := fixture.Take(t, l, redlatch.WithLease(time.Hour))
		lose(hold)
		fixture.RequireLost(t, hold, redlatch.ErrLost)
		require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost, what)
		fixture.RequireNothingLeft(t, one, two)
	}

	hold := fixture.Take(t, l)
	require.NoError(t, there.Close())
	fixture.RequireLost(t, hold, redlatch.ErrClosed)
	require.NotErrorIs(t, hold.Err(), redlatch.ErrLost)
	require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrClosed)
	fixture.RequireNothingLeft(t, one)
}

func TestLossIsNoticedAlsoWhenTheCallersContextHasEnded(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		ctx, cancel := context.WithCancelCause(t.Context())
		hold := fixture.TakeAs(t, ctx, all(client, "a", "b"))
		cancel(fixture.ErrCallerLeft)
		fixture.Within(t, hold.Context().Done())
		require.ErrorIs(t, context.Cause(hold.Context()), fixture.ErrCallerLeft)
		require.NoError(t, hold.Err(), "the end of the work is not the end of the lock")
		forceUnlock(t, rlock.New(client, "b"))
		fixture.Within(t, hold.Lost())
		require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
		require.ErrorIs(t, hold.Unlock(ctx), redlatch.ErrLost)
		fixture.RequireNothingLeft(t, server)
	})
}

func TestHoldIsValidAsLongAsItsFirstMemberToEnd(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		_, here := fixture.StartServer(t, fixture.Watchdog(20*time.Second))
		_, there := fixture.StartServer(t, fixture.Watchdog(10*time.Second))
		hold := fixture.Take(t, multilock.New(rlock.New(here, "a"), rlock.New(there, "b")))
		left := time.Until(hold.ValidUntil())
		require.LessOrEqual(t, left, 10*time.Second)
		require.Greater(t, left, 5*time.Second)
		fixture.Release(t, hold)
		require.Zero(t, hold.ValidUntil())
	})
}

func TestEachMemberIsRenewedByItsOwnClient(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		lease := fixture.Span(900 * time.Millisecond)
		one, two, seen, seenToo := redistest.Start(t), redistest.Start(t), make(fixture.Events, 100), make(fixture.Events, 100)
		here := fixture.Observed(t, one.URL(), seen, fixture.Watchdog(lease))
		there := fixture.Observed(t, two.URL(), seenToo, fixture.Watchdog(lease))
		hold := fixture.Take(t, multilock.New(rlock.New(here, "a"), rlock.New(there, "b")))
		fixture.AwaitRenewals(t, seen, lease*3/2, "a")
		seenToo.Await(t, redlatch.EventRenewed, "b")
		require.NoError(t, hold.Err())
		fixture.Release(t, hold)
		fixture.RequireNothingLeft(t, one, two)
	})
}

func TestContextOfTheHoldEntersEachMemberAndTheWhole(t *testing.T) {
	t.Parallel()
	one, two, here, there, l := twoServers(t)
	a, b := rlock.New(here, "a"), rlock.New(there, "b")
	outer := fixture.Take(t, l)
	inner, err := multilock.New(b, a).TryLock(outer.Context())
	require.NoError(t, err)
	member, err := b.TryLock(inner.Context())
	require.NoError(t, err)
	require.Equal(t, outer.Owner().ThreadID(), member.Owner().ThreadID())
	require.Equal(t, there.ID(), member.Owner().ClientID())
	count, err := b.HoldCount(t.Context(), member.Owner())
	require.NoError(t, err)
	require.Equal(t, 3, count)

	_, err = a.TryLock(redlatch.WithoutOwner(outer.Context()))
	require.ErrorIs(t, err, redlatch.ErrNotAcquired)
	fixture.Release(t, outer, member)
	require.NoError(t, inner.Err())
	fixture.IsHeld(t, a)
	fixture.IsHeld(t, b)
	fixture.Release(t, inner)
	fixture.RequireNothingLeft(t, one, two)
}

func TestHoldAroundACallKeepsItsLeaseWhileTheCallWaits(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		rival := fixture.Take(t, rlock.New(client, "b"))
		outer := fixture.Take(t, rlock.New(client, "a"), redlatch.WithLease(time.Hour))
		l := all(client, "a", "b")
		_, err := l.Lock(outer.Context(), redlatch.WithLease(time.Second), redlatch.WithWait(fixture.Brief()))
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		require.Greater(t, time.Until(outer.ValidUntil()), 50*time.Minute)
		fixture.Release(t, rival)
		inner := fixture.TakeAs(t, outer.Context(), l, redlatch.WithLease(time.Minute))
		fixture.RequireLease(t, server, "b", time.Minute)
		require.Greater(t, time.Until(outer.ValidUntil()), 50*time.Minute)
		fixture.Release(t, inner, outer)
		fixture.RequireNothingLeft(t, server)
	})
}

func TestOwnerOfTheCallerActsInAllMembers(t *testing.T) {
	t.Parallel()
	one, two, _, there, l := twoServers(t)
	for _, ctx := range []context.Context{
		redlatch.WithThreadID(t.Context(), 47), redlatch.WithThreadID(t.Context(), 0),
		redlatch.WithOwner(t.Context(), there.NewOwner()),
		redlatch.WithOwner(t.Context(), fixture.Open(t, one.URL()).NewOwner()),
	} {
		hold := fixture.TakeAs(t, ctx, l)
		again, err := l.TryLock(ctx)
		require.NoError(t, err)
		require.Equal(t, hold.Owner(), again.Owner())
		fixture.Release(t, hold, again)
	}
	fixture.RequireNothingLeft(t, one, two)
}

func TestNestedLocksAreMembersLikeAnyOther(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	nested := all(client, "b", "c")
	l := multilock.New(rlock.New(client, "a"), redlatch.With(nested))
	require.Equal(t, "a, b, c", l.Name())
	hold := fixture.Take(t, l, redlatch.WithLease(time.Minute))
	for _, name := range []string{"a", "b", "c"} {
		fixture.RequireLease(t, server, name, time.Minute)
	}
	inner, err := nested.TryLock(hold.Context())
	require.NoError(t, err)
	fixture.Release(t, inner)
	forceUnlock(t, rlock.New(client, "c"))
	fixture.RequireLost(t, hold, redlatch.ErrLost)
	require.ErrorContains(t, hold.Err(), `"c"`)
	require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost)
	fixture.RequireNothingLeft(t, server)
}

func TestReadersOfOneMemberShareIt(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	shared := rwlock.New(client, "shared")
	one := fixture.Take(t, multilock.New(rlock.New(client, "a"), shared.Read()))
	other := fixture.Take(t, multilock.New(rlock.New(client, "b"), shared.Read()))
	fixture.IsHeld(t, multilock.New(rlock.New(client, "c"), shared.Write()))
	fixture.IsFree(t, rlock.New(client, "c"))
	fixture.Release(t, one, other)
	fixture.RequireNothingLeft(t, server)
}

// The lease reaches the key of a read hold, but neither the token of a fenced member nor the queue
// of a fair one.
func TestLeaseReachesTheKeysOfEachKindOfMember(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	fair := fairlock.New(client, "b")
	rival := fixture.Take(t, fair)
	l := multilock.New(fencedlock.New(client, "a"), fair, rwlock.New(client, "c").Read()).Paced(time.Minute)
	const token, queue, timeouts = "redisson_lock_token:{a}", "redisson_lock_queue:{b}", "redisson_lock_timeout:{b}"
	queued := func(n int64) func() bool {
		return func() bool { return server.Do(t, "LLEN", queue).Int() == n }
	}
	waiter := fixture.Start(t, l, redlatch.WithLease(time.Minute))
	fixture.Until(t, queued(1))
	next := fixture.Start(t, fair)
	fixture.Until(t, queued(2))
	fixture.Release(t, rival)
	hold := waiter.Succeeds()
	for _, lease := range []time.Duration{time.Minute, time.Hour} {
		require.NoError(t, hold.Extend(t.Context(), lease))
		for _, name := range []string{"a", "b", "c", "{c}:" + hold.Owner().String() + ":rwlock_timeout:1"} {
			fixture.RequireLease(t, server, name, lease)
		}
		for _, name := range []string{token, queue, timeouts} {
			require.EqualValues(t, 1, server.Do(t, "EXISTS", name).Int(), name)
			require.EqualValues(t, -1, server.Do(t, "PTTL", name).Int(), name)
		}
	}
	fixture.Release(t, hold)
	fixture.Release(t, next.Succeeds())
	server.Do(t, "DEL", token)
	fixture.AwaitNothingLeft(t, server)
}

// requireHeldBy checks what IsHeldBy answers.
func requireHeldBy(t *testing.T, l *multilock.Lock, owner redlatch.Owner, want bool) {
	t.Helper()
	held, err := l.IsHeldBy(t.Context(), owner)
	require.NoError(t, err)
	require.Equal(t, want, held)
}

func TestOwnerHoldsTheWholeOnlyWithAllMembers(t *testing.T) {
	t.Parallel()
	_, _, here, there, _ := twoServers(t)
	a, b, c := rlock.New(here, "a"), rlock.New(there, "b"), rwlock.New(there, "c").Write()
	l, owner := multilock.New(a, multilock.New(b, c)), here.NewOwner()
	ctx := redlatch.WithOwner(t.Context(), owner)
	var holds []*redlatch.Hold
	for _, member := range []redlatch.Locker{a, b, c} {
		requireHeldBy(t, l, owner, false)
		holds = append(holds, fixture.TakeAs(t, ctx, member))
	}
	requireHeldBy(t, l, owner, true)
	fixture.Release(t, holds...)
	requireHeldBy(t, l, owner, false)

	hold := fixture.TakeAs(t, ctx, l)
	requireHeldBy(t, l, owner, true)
	requireHeldBy(t, l, hold.Owner(), true)
	requireHeldBy(t, l, here.NewOwner(), false)
	fixture.Release(t, hold)
	requireHeldBy(t, l, owner, false)

	dead, cancel := context.WithCancelCause(t.Context())
	cancel(fixture.ErrCallerLeft)
	_, err := l.IsHeldBy(dead, owner)
	require.ErrorIs(t, err, fixture.ErrCallerLeft)
}
