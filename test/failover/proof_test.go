package failover_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// The renewal after the Extend needs the replica, and the other hold's does not.
func TestShortExtendCostsNoOtherHoldBesideAHangingReplica(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]func(c *redlatch.Client, name string) redlatch.TicketLocker{
		"Lock": func(c *redlatch.Client, name string) redlatch.TicketLocker { return rlock.New(c, name) },
		"Permit": func(c *redlatch.Client, name string) redlatch.TicketLocker {
			return semaphore.NewExpirable(c, name, semaphore.Total(1))
		},
	} {
		for timeout, lease := range map[time.Duration]time.Duration{30 * time.Second: 14 * time.Second, 10 * time.Second: 4 * time.Second} {
			for when, early := range map[string]time.Duration{"Together": 0, "Apart": timeout / 25} {
				virtually(t, fmt.Sprint(name, when, timeout), func(t *testing.T) {
					w := newWatched(t, 1)
					client := w.open(fixture.Watchdog(timeout))
					ordinary, short := w.Take(kind(client, "ordinary")), w.Take(kind(client, "short"))
					time.Sleep(timeout/3 - lease/3 - early)
					require.NoError(t, short.Extend(t.Context(), lease))
					w.next.Freeze(w)
					defer w.next.Thaw(w)
					time.Sleep(timeout * 9 / 10)
					require.NoError(t, ordinary.Err())
				})
			}
		}
	}
}

// The client is cut off with the old master, and hears of no failover.
func TestInnerReleaseLengthensNoLeaseWithoutTheDemandedReplica(t *testing.T) {
	t.Parallel()
	for name, releases := range map[string]bool{"Released": true, "Kept": false} {
		virtually(t, name, func(t *testing.T) {
			w := newWatched(t, 1)
			w.Client = w.open(synced(config.SyncedSlavesAtLeast(1)))
			outer := w.Take(w.Lock())
			inner := w.TakeAs(outer.Context(), w.Lock())
			w.next.Do(w, "REPLICAOF", "NO", "ONE")
			w.change(func() {
				for i := range w.sentinels {
					w.sentinels[i].unreachable = true
				}
			})
			time.Sleep(8 * time.Second)
			if releases {
				w.Release(inner)
			}
			time.Sleep(23 * time.Second)
			w.Take(rlock.New(fixture.Open(t, "redis://"+w.next.Addr()), fixture.LockName), redlatch.WithWait(0))
			require.ErrorIs(t, outer.Err(), redlatch.ErrLost, "the new master has given the lock to another owner")
		})
	}
}

func TestInnerReleaseOfALostLockWaitsForNoReplica(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		w.Client = w.open(synced(config.SyncedSlavesAtLeast(1)))
		outer := w.Take(w.Lock())
		inner := w.TakeAs(outer.Context(), w.Lock())
		w.next.Freeze(w)
		defer w.next.Thaw(w)
		w.old.Do(w, "DEL", fixture.LockName)
		require.Less(t, took(func() { require.ErrorIs(t, inner.Unlock(t.Context()), redlatch.ErrLost) }), 100*time.Millisecond)
		require.ErrorIs(t, outer.Err(), redlatch.ErrLost)
	})
}

// The first renewal comes just after the replica has left, and nobody knows yet that it is no
// successor.
func TestAdvisedWatchdogOutlastsAReplicaThatIsTakenOut(t *testing.T) {
	t.Parallel()
	for name, kind := range lockAndPermit {
		virtually(t, name, func(t *testing.T) {
			const timeout = 20 * time.Second
			w := newWatched(t, 1)
			hold := w.Take(kind(w.open(fixture.Watchdog(timeout), func(c *config.Config) { c.Timeout = 10 * time.Second })))
			time.Sleep(timeout/3 - time.Millisecond)
			w.next.Do(w, "REPLICAOF", "NO", "ONE")
			time.Sleep(2 * timeout)
			require.NoError(t, hold.Err())
		})
	}
}
