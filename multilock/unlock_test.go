package multilock_test

import (
	"context"
	"errors"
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

// A caller repeats Unlock while the release is not confirmed, as Hold.Unlock allows. That must
// come to its end also when the hold was lost because of the outage.
func TestRepeatedUnlockOfAHoldLostInAnOutageEnds(t *testing.T) {
	for name, lock := range map[string]func(c *redlatch.Client) redlatch.Locker{
		"Plain": func(c *redlatch.Client) redlatch.Locker { return rlock.New(c, "a") },
		"Multi": func(c *redlatch.Client) redlatch.Locker { return multilock.New(rlock.New(c, "a"), rlock.New(c, "b")) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := redlatchtest.New(t)
				client := server.Client()
				hold := redlatchtest.Hold(t, lock(client))
				server.Down()
				<-hold.Lost()
				server.Up()
				time.Sleep(time.Minute)
				calls := 0
				for ; calls < 10; calls++ {
					err := hold.Unlock(t.Context())
					if !errors.Is(err, redlatch.ErrUnavailable) {
						break
					}
				}
				require.Less(t, calls, 3)
			})
		})
	}
}

// keeping is a user's locker that keeps the hold of its last TryLock.
type keeping struct {
	redlatch.Locker
	hold *redlatch.Hold
}

func (l *keeping) TryLock(ctx context.Context, opts ...redlatch.AcquireOption) (_ *redlatch.Hold, err error) {
	l.hold, err = l.Locker.TryLock(ctx, opts...)
	return l.hold, err
}

func TestHoldIsLostWhenAMemberIsUnlockedByItself(t *testing.T) {
	t.Parallel()
	for kind, lock := range map[string]func(c *redlatch.Client) redlatch.Locker{
		"Plain": func(c *redlatch.Client) redlatch.Locker { return rlock.New(c, "a") },
		"Multi": func(c *redlatch.Client) redlatch.Locker { return all(c, "a", "b") },
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				server := redlatchtest.New(t)
				client := server.Client()
				member := &keeping{Locker: lock(client)}
				hold, err := multilock.New(member, rlock.New(client, "c")).TryLock(t.Context())
				require.NoError(t, err)
				fixture.Release(t, member.hold)
				fixture.Within(t, hold.Lost(), "the hold has not noticed the release")
				require.ErrorContains(t, hold.Err(), "member 1")
				_ = hold.Unlock(t.Context()) // only its effect on the other member counts here
				require.Empty(t, fixture.Locks(server.Keys()))
			})
		})
	}
}

// The caller must learn that the other member stays taken.
func TestUnlockOfALostHoldAfterCloseReportsTheClosedClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client := server.Client()
		hold := fixture.Take(t, all(client, "a", "b"))
		server.Lose("a")
		fixture.RequireLost(t, hold, redlatch.ErrLost)
		require.NoError(t, client.Close())
		require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrClosed)
	})
}
