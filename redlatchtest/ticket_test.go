package redlatchtest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/redlatchtest"
)

func TestLockerTakesItsTicketsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, lock := t.Context(), redlatchtest.NewLocker("order")
		detach := func() string {
			hold, err := lock.Lock(ctx)
			require.NoError(t, err)
			ticket, err := hold.Detach(ctx, time.Minute)
			require.NoError(t, err)
			return ticket
		}
		ticket, ends := detach(), detach()
		require.NoError(t, lock.ExtendTicket(ctx, ticket, time.Hour))
		time.Sleep(2 * time.Minute)
		require.ErrorIs(t, lock.Release(ctx, ends), redlatch.ErrTicketSpent)

		lock.Fail(redlatch.ErrUnavailable)
		_, err := lock.Resume(ctx, ticket)
		require.ErrorIs(t, err, redlatch.ErrUnavailable)
		lock.Fail(nil)
		hold, err := lock.Ticket(ticket).Lock(ctx)
		require.NoError(t, err)
		require.Equal(t, 1, lock.Holds())
		require.NoError(t, hold.Unlock(ctx))
		require.ErrorIs(t, lock.Release(ctx, ticket), redlatch.ErrTicketSpent)

		require.NoError(t, lock.Release(ctx, detach()))
		require.ErrorIs(t, redlatchtest.NewLocker("other").Release(ctx, detach()), redlatch.ErrBadTicket)
		ticket = detach()
		lock.Lose()
		require.ErrorIs(t, lock.Release(ctx, ticket), redlatch.ErrTicketSpent)
	})
}
