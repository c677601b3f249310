package tickets_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/semaphore"
)

// silenceMove keeps back the reply to the first client's next Detach or Resume.
func silenceMove(r *fixture.Fixture) {
	never := make(chan struct{})
	r.Cleanup(func() { close(never) })
	ofLock, ofPermits := fixture.RunsScript("transfer"), fixture.RunsScript("permits_move")
	r.Relay.Next(func(cmd []string) bool { return ofLock(cmd) || ofPermits(cmd) }, redistest.HoldReply(never))
}

func failResume(r *fixture.Fixture, l lock, ticket string, opts ...redlatch.AcquireOption) {
	r.Helper()
	ctx, cancel := context.WithTimeout(r.Context(), 10*time.Millisecond)
	defer cancel()
	_, err := l.Resume(ctx, ticket, opts...)
	require.ErrorIs(r, err, context.DeadlineExceeded)
}

func TestCallAfterAFailedResumeOfTheSameClientFindsTheTicketValid(t *testing.T) {
	t.Parallel()
	for next, call := range map[string]func(r *fixture.Fixture, l lock, ticket string){
		"Resume":  func(r *fixture.Fixture, l lock, ticket string) { r.Release(resume(r, l, ticket)) },
		"Release": func(r *fixture.Fixture, l lock, ticket string) { require.NoError(r, l.Release(r.Context(), ticket)) },
		"ExtendTicket": func(r *fixture.Fixture, l lock, ticket string) {
			require.NoError(r, l.ExtendTicket(r.Context(), ticket, time.Hour))
			require.NoError(r, l.Release(r.Context(), ticket))
		},
	} {
		t.Run(next, func(t *testing.T) {
			eachKind(t, func(r *fixture.Fixture, own, other lock) {
				r.Release(resume(r, own, detach(r, own))) // so that it has its connections
				ticket, thaw := detach(r, other), make(chan struct{})
				r.Relay.Next(redistest.SendsScript(), redistest.HoldReply(thaw))   // the Resume runs,
				r.Relay.Next(redistest.SendsScript(), redistest.HoldRequest(thaw)) // and its undo is late
				time.AfterFunc(150*time.Millisecond, func() { close(thaw) })
				failResume(r, own, ticket)
				call(r, own, ticket)
				time.Sleep(time.Second)
				r.IsFree(other)
			})
		})
	}
}

func TestRetryOfResumeDuringAnOutageIsNotToldThatTheTicketIsSpent(t *testing.T) {
	eachKind(t, func(r *fixture.Fixture, own, other lock) {
		silenceNextMove(r, own)
		ticket := detach(r, other)
		time.AfterFunc(5*time.Millisecond, r.Relay.Down)
		failResume(r, own, ticket)
		_, err := own.Resume(r.Context(), ticket)
		require.ErrorIs(r, err, redlatch.ErrUnavailable)
		r.Relay.Up(r)
		time.Sleep(5 * time.Second)
		r.Release(resume(r, own, ticket))
	})
}

func TestExtendedTicketStaysValid(t *testing.T) {
	eachKind(t, func(r *fixture.Fixture, own, other lock) {
		silenceNextMove(r, own)
		ticket := detach(r, other)
		require.ErrorContains(r, other.ExtendTicket(r.Context(), ticket, 0), "out of range")
		require.NoError(r, other.ExtendTicket(r.Context(), ticket, time.Hour))
		require.NoError(r, other.ExtendTicket(r.Context(), ticket, time.Second), "it is never shortened")
		time.Sleep(30 * time.Minute)
		failResume(r, own, ticket) // the text of the ticket has an end that is over
		time.Sleep(29 * time.Minute)
		r.IsHeld(other)
		require.NoError(r, other.ExtendTicket(r.Context(), ticket, 2*time.Minute))
		time.Sleep(2*time.Minute + time.Second)
		require.ErrorIs(r, other.ExtendTicket(r.Context(), ticket, time.Hour), redlatch.ErrTicketSpent)
		r.IsFree(other)
	})
}

func TestDoRunsUnderATicketAndCanMakeTheNextOne(t *testing.T) {
	eachKind(t, func(r *fixture.Fixture, own, other lock) {
		require.Nil(r, redlatch.HoldOf(r.Context()))
		var ticket string
		require.NoError(r, redlatch.Do(r.Context(), own, func(ctx context.Context) (err error) {
			ticket, err = redlatch.HoldOf(ctx).Detach(ctx, lease)
			return err
		}))
		r.IsHeld(other)
		failed := errors.New("the work has failed")
		work := func(ctx context.Context) error {
			time.Sleep(2 * lease)
			require.NoError(r, redlatch.HoldOf(ctx).Err())
			return failed
		}
		require.ErrorIs(r, redlatch.Do(r.Context(), other.Ticket(ticket), work), failed)
		r.IsFree(own)
		require.ErrorIs(r, redlatch.Do(r.Context(), other.Ticket(ticket), work), redlatch.ErrTicketSpent)
	})
}

func TestWithKeepsTheCallsForTickets(t *testing.T) {
	eachKind(t, func(r *fixture.Fixture, own, _ lock) {
		var l redlatch.Locker = own
		if s, is := own.(*semaphore.Expirable); is {
			l = s.Permits(1)
		}
		with := redlatch.TicketsOf(redlatch.With(l, redlatch.WithLease(time.Hour), redlatch.WithWait(time.Second)))
		ticket := detach(r, with)
		require.NoError(r, with.ExtendTicket(r.Context(), ticket, time.Hour))
		hold := r.Take(with.Ticket(ticket))
		require.Greater(r, time.Until(hold.ValidUntil()), 50*time.Minute)
		ticket, err := hold.Detach(r.Context(), lease)
		require.NoError(r, err)
		require.NoError(r, with.Release(r.Context(), ticket))

		multi := redlatch.TicketsOf(redlatch.With(fixture.EveryKind()["multi"](r.Client, "multi")))
		requireRefused(r, multi, ticket, errors.ErrUnsupported)
	})
}

func TestShortLeaseOfATransferCountsFromItsLastTry(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, func(c *config.Config) { c.RetryAttempts = 1000 })
		refuseForAWhile := func() {
			until := time.Now().Add(2 * time.Second)
			r.Relay.OnRequest(func(cmd []string) redistest.Action {
				if fixture.RunsScript("transfer")(cmd) && time.Now().Before(until) {
					return redistest.AnswerError("TRYAGAIN Multiple keys request during rehashing of slot")
				}
				return redistest.Pass()
			})
		}
		hold := r.Take(r.Lock())
		refuseForAWhile()
		ticket, err := hold.Detach(t.Context(), time.Second)
		require.NoError(t, err)
		require.NoError(t, r.Lock().ExtendTicket(t.Context(), ticket, lease))
		refuseForAWhile()
		r.Release(resume(r, r.Lock(), ticket, redlatch.WithLease(time.Second)))
	})
}
