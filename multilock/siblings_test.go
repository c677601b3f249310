package multilock_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// The call re-enters a through a custom Locker, and lets a sibling in while it waits for b. It has
// to start again because of that sibling, and then still needs the ticket.
func TestCallThatASiblingRefusesKeepsItsTicket(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client := server.Client()
		a, b, c := rlock.New(client, "a"), rlock.New(client, "b"), rlock.New(client, "c")
		ticket, err := fixture.Take(t, c).Detach(t.Context(), time.Hour)
		require.NoError(t, err)
		outer, busy := fixture.Take(t, a), fixture.Take(t, rlock.New(server.Client(), "b"))
		lock := multilock.New(struct{ redlatch.Locker }{a}, b, c.Ticket(ticket)).Paced(time.Second)

		call := fixture.StartAs(t, outer.Context(), lock)
		time.Sleep(100 * time.Millisecond)
		sibling := fixture.TakeAs(t, outer.Context(), a)
		fixture.Release(t, busy)
		time.Sleep(100 * time.Millisecond)
		call.Waits()
		require.ElementsMatch(t, []string{"a", "c"}, fixture.Locks(server.Keys()))

		fixture.Release(t, sibling)
		fixture.Release(t, call.Succeeds(), outer)
	})
}
