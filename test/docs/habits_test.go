package docs_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/rlock"
)

func TestRecipe_MutexKeepsItsHoldAfterAFailedLock(t *testing.T) {
	withPods(t, func(t *testing.T, p pods) {
		m := &mutex{lock: rlock.New(p.clients[0], "lock:a")}
		require.ErrorIs(t, m.Unlock(t.Context()), redlatch.ErrNotHeld)
		_, err := m.Lock(t.Context())
		require.NoError(t, err)
		_, err = m.Lock(within(t, time.Second))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NoError(t, m.Unlock(t.Context()))
		fixture.IsFree(t, m.lock)

		lost, err := m.Lock(t.Context())
		require.NoError(t, err)
		p.Lose()
		fixture.Within(t, lost)
	})
}

func requireNoEntry(t *testing.T, n *namedLocks) {
	t.Helper()
	for name := range n.holds.Range {
		require.Fail(t, "an entry is left behind", name)
	}
}

// losses end the first caller's hold. Only some of them are known to its client at once.
var losses = map[string]func(t *testing.T, p pods){
	"deleted": func(_ *testing.T, p pods) { p.Lose() },
	"forced open": func(t *testing.T, p pods) {
		_, err := rlock.New(p.clients[1], "lock:a").ForceUnlock(t.Context())
		require.NoError(t, err)
	},
	"expired": func(*testing.T, pods) { time.Sleep(2 * time.Minute) }, // after MaxHold
	"outage": func(_ *testing.T, p pods) {
		p.Down()
		time.Sleep(time.Minute)
		p.Up()
	},
}

func TestRecipe_LateUnlockByNameNeverReleasesALaterHold(t *testing.T) {
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			withPods(t, func(t *testing.T, p pods) {
				ctx, lock := t.Context(), rlock.New(p.clients[1], "lock:a")
				n := &namedLocks{client: p.Open(config.Config{MaxHold: time.Minute})}
				for range 3 {
					require.NoError(t, n.Lock(ctx, "lock:a"))
					waiter := fixture.Go(t, func() error { return n.Lock(ctx, "lock:a") })
					synctest.Wait()
					lose(t, p)
					time.Sleep(time.Minute)
					require.Error(t, waiter.Ends(), "a caller that was waiting")
					require.ErrorContains(t, n.Lock(ctx, "lock:a"), "still awaits Unlock", "a caller that comes later")

					require.NoError(t, n.Lock(ctx, "lock:b"), "other names go on")
					require.NoError(t, n.Unlock(ctx, "lock:b"))
					other := &namedLocks{client: p.clients[2]}
					require.NoError(t, other.Lock(within(t, time.Second), "lock:a"), "other processes go on")

					require.ErrorIs(t, n.Unlock(ctx, "lock:a"), redlatch.ErrLost)
					fixture.IsHeld(t, lock)
					require.NoError(t, other.Unlock(ctx, "lock:a"))
					requireNoEntry(t, n)
				}
			})
		})
	}
}

func TestRecipe_CallerThatGivesUpOnANameChangesNothing(t *testing.T) {
	withPods(t, func(t *testing.T, p pods) {
		n := &namedLocks{client: p.clients[0]}
		owner := redlatch.WithThreadID(t.Context(), 1)
		require.NoError(t, n.Lock(owner, "lock:a"))
		limited, cancel := context.WithTimeout(owner, time.Second)
		defer cancel()
		require.ErrorIs(t, n.Lock(limited, "lock:a"), context.DeadlineExceeded, "the same owner waits too")
		require.NoError(t, n.Unlock(limited, "lock:a"))

		hold := fixture.Take(t, rlock.New(p.clients[1], "lock:a"))
		require.ErrorIs(t, n.Lock(within(t, time.Second), "lock:a"), context.DeadlineExceeded)
		require.ErrorIs(t, n.Unlock(t.Context(), "lock:a"), redlatch.ErrNotHeld)
		require.NoError(t, hold.Unlock(t.Context()))
		requireNoEntry(t, n)
		require.Empty(t, fixture.Locks(p.Keys()))
	})
}

func TestRecipe_CallersOfOneNameTakeTurnsThroughAStall(t *testing.T) {
	withPods(t, func(t *testing.T, p pods) {
		locks := map[*redlatch.Client]*namedLocks{}
		for _, client := range p.clients {
			locks[client] = &namedLocks{client: client}
		}
		time.AfterFunc(time.Second, p.Down)
		time.AfterFunc(1600*time.Millisecond, p.Up)
		var inside atomic.Int32
		for _, err := range p.together(30, func(_ int, client *redlatch.Client) error {
			if err := locks[client].Lock(t.Context(), "lock:a"); err != nil {
				return err
			}
			assert.EqualValues(t, 1, inside.Add(1))
			time.Sleep(110 * time.Millisecond)
			inside.Add(-1)
			return locks[client].Unlock(t.Context(), "lock:a")
		}) {
			require.NoError(t, err)
		}
		for _, n := range locks {
			requireNoEntry(t, n)
		}
	})
}
