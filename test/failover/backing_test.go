package failover_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// One replica still acknowledges, and the other two sentinels can promote the other one.
func TestNothingCountsOnTheSideOfAMinority(t *testing.T) {
	t.Parallel()
	for name, kind := range lockAndPermit {
		for _, setting := range []config.SyncedSlaves{config.SyncedSlavesAny, config.SyncedSlavesAtLeast(1)} {
			virtually(t, fmt.Sprint(name, setting), func(t *testing.T) {
				w := newWatched(t, 2)
				client := w.open(synced(setting))
				hold := w.Take(kind(client))
				w.next.Kill(t)
				w.change(func() { w.sentinels[1].unreachable, w.sentinels[2].unreachable = true, true })
				time.Sleep(30 * time.Second)
				require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
				_, err := rlock.New(client, "other").TryLock(t.Context())
				require.ErrorIs(t, err, redlatch.ErrNotReplicated)
				w.change(func() { w.sentinels[1].unreachable = false })
				require.Less(t, took(func() { w.Take(rlock.New(client, "other")) }), time.Second)
			})
		}
	}
}

func TestRoundOfRenewalsHasOneWait(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		var calls []*fixture.Call
		for i := range 600 { // two pipelines
			calls = append(calls, w.Start(rlock.New(w.Client, strconv.Itoa(i))))
		}
		for _, c := range calls {
			c.Succeeds()
		}
		w.old.ResetStats(t)
		time.Sleep(11 * time.Second)
		require.EqualValues(t, 1, w.old.CommandStats(t)["wait"])
	})
}

// A full server renews, but refuses the write that WAIT needs before it.
func TestHoldSurvivesAMasterThatIsOutOfMemory(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		relay := redistest.NewRelay(t, w.old)
		hold := w.Take(rlock.New(w.open(behind(w.old, relay)), fixture.LockName))
		relay.OnRequest(func(cmd []string) redistest.Action {
			if cmd[0] == "SET" {
				return redistest.AnswerError("OOM command not allowed when used memory > 'maxmemory'.")
			}
			return redistest.Pass()
		})
		time.Sleep(time.Minute)
		require.NoError(t, hold.Err())
	})
}

func TestWatchdogOfTenSecondsOutlastsAReplicaThatIsTakenOut(t *testing.T) {
	t.Parallel()
	for _, timeout := range []time.Duration{10 * time.Second, 12 * time.Second} {
		virtually(t, timeout.String(), func(t *testing.T) {
			w := newWatched(t, 1)
			w.Client = w.open(fixture.Watchdog(timeout))
			hold := w.Take(w.Lock())
			w.next.Do(t, "REPLICAOF", "NO", "ONE")
			time.Sleep(2 * timeout)
			require.NoError(t, hold.Err())
		})
	}
}

func TestFailedCallsLeaveNoLockAtAPossiblyReplacedMaster(t *testing.T) {
	t.Parallel()
	virtually(t, "Cancelled", func(t *testing.T) {
		w := newWatched(t, 2)
		w.requireGrant()
		w.loseSentinels()
		w.next.Kill(t)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(700*time.Millisecond, cancel)
		_, err := w.Lock().Lock(ctx)
		require.ErrorIs(t, err, context.Canceled)
		time.Sleep(time.Second)
		require.Empty(t, w.LockEntries())
		time.Sleep(time.Minute)
		w.old.ResetStats(t)
		time.Sleep(time.Minute)
		require.Zero(t, w.old.CommandStats(t)["set"])
	})
	virtually(t, "HandOff", func(t *testing.T) {
		w := newWatched(t, 2)
		hold := w.Take(w.Lock())
		waiter := w.Queue(w.Lock(), redlatch.WithWait(10*time.Second))
		w.loseSentinels()
		w.next.Kill(t)
		_, err := rlock.New(w.Client, "other").TryLock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrNotReplicated)
		w.Release(hold)
		require.Error(t, waiter.Ends())
		require.Empty(t, w.LockEntries())
	})
}

func TestDemandedReplicaMayHavePriorityZero(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 2)
		w.change(func() { w.priority = map[*redistest.Node]string{w.next: "0"} })
		w.Client = w.open(synced(config.SyncedSlavesAtLeast(2)))
		w.requireGrant()
		w.servers.Replicas()[1].Kill(t)
		_, err := rlock.New(w.open(synced(config.SyncedSlavesAtLeast(1))), "other").Lock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrNotReplicated, "it stands in for none that could be promoted")
	})
}
