package interop

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	kit "github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// Java forces a lock open and takes it, while Go's callers are queued for hand-offs. Go's waiters
// would race Java for the lock, so Go hears no messages, and its requests wait for Java's.
func TestNoCallSucceedsWithALockThatJavaHasTakenByForce(t *testing.T) {
	t.Parallel()
	for _, k := range []kind{plain, write} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, single, time.Minute)
			java := f.clients(t).javaOwner(t, k, lockName)
			relay := redistest.NewRelay(t, f.server)
			relay.OnMessage(func(redistest.Message) bool { return false })
			client := kit.Client(t, config.Config{
				Servers: config.Single(relay.URL()), Timeout: kit.Patience, HandOffWindow: time.Minute,
			}, []func(*config.Config){kit.NoFallbackPoll})
			r := &kit.Fixture{T: t, Server: f.server, Relay: relay, Client: client}
			lock := k.inGo(client, lockName)

			// Go on until a hand-off was local. A waiter that is just asking Redis gets none.
			hold := r.Take(lock)
			waiters := []*kit.Call{r.Queue(lock), r.Queue(lock)}
			r.Until(func() bool {
				before := hold.Owner().String()
				r.Release(hold)
				hold, waiters = waiters[0].Succeeds(), append(waiters[1:], r.Queue(lock))
				return hold.Owner().String() == before
			}, "a local hand-off")

			taken := make(chan struct{})
			relay.OnRequest(func([]string) redistest.Action { return redistest.HoldRequest(taken) })
			require.True(t, forceUnlock(t, java))
			acquire(t, java)
			close(taken)
			require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost)
			for _, waiter := range waiters {
				waiter.GiveUp(context.Canceled)
				if waiter.Ends() == nil {
					require.ErrorIs(t, waiter.Hold.Err(), redlatch.ErrLost)
					require.ErrorIs(t, waiter.Hold.Unlock(t.Context()), redlatch.ErrLost)
				}
			}
			release(t, java) // Go has left Java's lock alone
		})
	}
}
