// Package tickets_test has the promises of Detach, Resume and Release, for each kind with tickets.
package tickets_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/locktest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

func TestMain(m *testing.M) { locktest.Main(m, 8) }

const (
	name  = fixture.LockName
	lease = 10 * time.Minute
)

type lock = redlatch.TicketLocker

var kinds = map[string]func(c *redlatch.Client, name string) lock{
	"plain":   func(c *redlatch.Client, name string) lock { return rlock.New(c, name) },
	"fair":    func(c *redlatch.Client, name string) lock { return fairlock.New(c, name) },
	"fenced":  func(c *redlatch.Client, name string) lock { return fencedlock.New(c, name) },
	"write":   func(c *redlatch.Client, name string) lock { return rwlock.New(c, name).Write() },
	"permits": func(c *redlatch.Client, name string) lock { return semaphore.NewExpirable(c, name) },
}

// locks returns the lock of the first and of the other client. A semaphore has one permit.
func locks(r *fixture.Fixture, kind string) (own, other lock) {
	own, other = kinds[kind](r.Client, name), kinds[kind](r.Other, name)
	if s, ok := other.(*semaphore.Expirable); ok {
		_, err := s.TrySetPermits(r.Context(), 1)
		require.NoError(r, err)
	}
	return own, other
}

func virtual(t *testing.T, test func(r *fixture.Fixture)) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) { test(fixture.New(t, fixture.NoFallbackPoll)) })
}

func eachKind(t *testing.T, test func(r *fixture.Fixture, own, other lock)) {
	t.Parallel()
	for kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			virtual(t, func(r *fixture.Fixture) {
				own, other := locks(r, kind)
				test(r, own, other)
			})
		})
	}
}

func detach(r *fixture.Fixture, l redlatch.Locker) string {
	r.Helper()
	hold := r.Take(l)
	ticket, err := hold.Detach(hold.Context(), lease)
	require.NoError(r, err)
	return ticket
}

func resume(r *fixture.Fixture, l lock, ticket string, opts ...redlatch.AcquireOption) *redlatch.Hold {
	r.Helper()
	hold, err := l.Resume(r.Context(), ticket, opts...)
	require.NoError(r, err)
	return hold
}

func requireRefused(r *fixture.Fixture, l lock, ticket string, want error) {
	r.Helper()
	_, err := l.Resume(r.Context(), ticket)
	require.ErrorIs(r, err, want)
	require.ErrorIs(r, l.Release(r.Context(), ticket), want)
	require.ErrorIs(r, l.ExtendTicket(r.Context(), ticket, lease), want)
}

func TestLockIsNeverFreeBetweenDetachAndResume(t *testing.T) {
	eachKind(t, func(r *fixture.Fixture, own, other lock) {
		first := r.Take(own)
		waiters := []*fixture.Call{r.Start(own)}
		time.Sleep(time.Millisecond)
		ticket, err := first.Detach(r.Context(), lease)
		require.NoError(r, err)
		require.Less(r, len(ticket), 70)
		require.ErrorIs(r, context.Cause(first.Context()), redlatch.ErrNotHeld)
		require.ErrorIs(r, first.Unlock(r.Context()), redlatch.ErrNotHeld)
		_, err = first.Detach(r.Context(), lease)
		require.ErrorIs(r, err, redlatch.ErrNotHeld)
		require.Zero(r, r.Client.Stats().Holds)
		time.Sleep(lease - time.Second)
		second := resume(r, other, " "+ticket+"\r\n")
		require.Equal(r, first.Token() > 0, second.Token() > first.Token(), "a fenced lock has a new token")
		time.Sleep(2 * time.Minute) // the watchdog renews it
		waiters[0].Waits()
		requireRefused(r, own, ticket, redlatch.ErrTicketSpent)
		r.Release(second)
		r.Release(waiters[0].Succeeds())
	})
}

func TestTicketFreesItsOwnHoldOnly(t *testing.T) {
	eachKind(t, func(r *fixture.Fixture, own, other lock) {
		ctx := redlatch.WithThreadID(r.Context(), 7)
		ticket, err := r.TakeAs(ctx, own).Detach(ctx, lease)
		require.NoError(r, err)
		waiter := r.StartAs(ctx, own) // the same owner
		time.Sleep(time.Second)
		waiter.Waits()
		require.NoError(r, other.Release(r.Context(), ticket))
		next, err := waiter.Succeeds().Detach(ctx, time.Minute)
		require.NoError(r, err)
		requireRefused(r, other, ticket, redlatch.ErrTicketSpent)
		r.IsHeld(other)
		time.Sleep(time.Minute + time.Millisecond)
		hold := r.Take(own)
		requireRefused(r, other, next, redlatch.ErrTicketSpent)
		r.Release(hold)
	})
}

func TestRaceForATicketHasOneWinner(t *testing.T) {
	eachKind(t, func(r *fixture.Fixture, own, other lock) {
		ticket := detach(r, own)
		var calls []*fixture.Call
		for _, l := range []lock{own, other, own, other} {
			calls = append(calls, fixture.Go(r, func() error { _, err := l.Resume(r.Context(), ticket); return err }))
		}
		spent := 0
		for _, call := range calls {
			if err := call.Ends(); err != nil {
				require.ErrorIs(r, err, redlatch.ErrTicketSpent)
				spent++
			}
		}
		require.Equal(r, 3, spent)
	})
}

// A waiter of Java sleeps until the end that it was told, as this one does.
func TestWaiterLearnsThatAResumedLockEndsSooner(t *testing.T) {
	eachKind(t, func(r *fixture.Fixture, own, other lock) {
		ticket := detach(r, other)
		waiter := r.Start(own, redlatch.WithWait(time.Hour))
		time.Sleep(time.Second)
		resume(r, other, ticket, redlatch.WithLease(time.Second))
		waiter.Succeeds()
		require.Less(r, waiter.Took, 3*time.Second)
	})
}

func TestDamagedOrForeignTicketIsRefused(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		for kind := range kinds {
			own, _ := locks(r, kind)
			ticket := detach(r, own)
			for _, text := range []string{"", "order:1001", ticket[:len(ticket)-1], ticket + "A", ticket[:20] + "-_-_" + ticket[24:]} {
				requireRefused(r, own, text, redlatch.ErrBadTicket)
			}
			for otherKind, of := range kinds {
				requireRefused(r, of(r.Client, "order:1002"), ticket, redlatch.ErrBadTicket)
				if otherKind != kind {
					requireRefused(r, of(r.Client, name), ticket, redlatch.ErrBadTicket)
				}
			}
			requireRefused(r, kinds[kind](nil, name), ticket, redlatch.ErrClosed)
			require.NoError(r, own.Release(r.Context(), ticket))
			r.Server.Do(r, "FLUSHALL")
		}
	})
}

func TestHoldsWithoutTicketsRefuseAndGoOn(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		outer, write := r.Take(r.Lock()), r.Take(rwlock.New(r.Client, "doc").Write())
		holds := []*redlatch.Hold{
			r.TakeAs(outer.Context(), r.Lock()), outer, r.TakeAs(write.Context(), rwlock.New(r.Client, "doc").Read()), write,
			r.Take(rlock.New(r.Client, "job"), redlatch.WithMinHold(time.Second)),
		}
		for _, kind := range []string{"read", "grouped", "multi"} {
			holds = append(holds, r.Take(fixture.EveryKind()[kind](r.Client, kind)))
		}
		for i, hold := range holds {
			_, err := hold.Detach(r.Context(), lease)
			require.ErrorIs(r, err, errors.ErrUnsupported, "number %d", i)
		}
		r.Release(holds...)
		requireRefused(r, rwlock.New(r.Client, "doc").Read(), "", errors.ErrUnsupported)
		_, err := (*redlatch.Hold)(nil).Detach(r.Context(), lease)
		require.ErrorIs(r, err, redlatch.ErrNotHeld)
	})
}

func TestDetachThatSendsNothingKeepsTheHold(t *testing.T) {
	eachKind(t, func(r *fixture.Fixture, own, _ lock) {
		hold := r.Take(own)
		_, err := hold.Detach(r.Context(), 0)
		require.ErrorContains(r, err, "out of range")
		r.Relay.Down()
		time.Sleep(time.Second)
		_, err = hold.Detach(r.Context(), lease)
		require.ErrorIs(r, err, redlatch.ErrUnavailable)
		r.Relay.Up(r)
		time.Sleep(time.Minute)
		r.Release(hold)
	})
}

func TestDetachOfALockThatIsGoneSaysSo(t *testing.T) {
	eachKind(t, func(r *fixture.Fixture, own, _ lock) {
		hold := r.Take(own)
		r.Server.Do(r, "FLUSHALL")
		_, err := hold.Detach(r.Context(), lease)
		require.ErrorIs(r, err, redlatch.ErrLost)
		r.IsLost(hold, redlatch.ErrLost)
		r.RequireNothingLeft()
	})
}
