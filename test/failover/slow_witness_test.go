package failover_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

func replyTimeout(d time.Duration) func(*config.Config) {
	return func(c *config.Config) { c.Timeout = d }
}

// The promoted replica and the leading sentinel stall for a time that Timeout allows. The other
// replica acknowledges, and two sentinels back the old master.
func TestLongTimeoutGivesTheWitnessOfAFailoverMoreTime(t *testing.T) {
	t.Parallel()
	stallAfterPromotion := func(w *watched) {
		w.promote()
		time.Sleep(time.Millisecond)
		w.change(func() { w.sentinels[2].delay = 1500 * time.Millisecond })
		w.next.Freeze(w)
		fixture.After(w, 2*time.Second, func() { w.next.Thaw(w) })
		w.nameAfter(4 * time.Second)
	}
	for name, kind := range lockAndPermit {
		virtually(t, name, func(t *testing.T) {
			w := newWatched(t, 2)
			lock := kind(w.open(replyTimeout(15 * time.Second)))
			w.Release(w.Take(lock))
			stallAfterPromotion(w)
			hold := w.Take(lock)
			time.Sleep(time.Minute)
			require.NoError(t, hold.Err(), "the new master has the hold")
		})
	}
	virtually(t, "Latch", func(t *testing.T) {
		w := newWatched(t, 2)
		latch := countdown.New(w.open(replyTimeout(15*time.Second)), "latch")
		_, err := latch.TrySetCount(t.Context(), 2)
		require.NoError(t, err)
		stallAfterPromotion(w)
		require.NoError(t, latch.CountDown(t.Context()))
		time.Sleep(5 * time.Second)
		require.Equal(t, "1", w.next.Do(t, "GET", "latch").Text())
	})
}

// The single attempt also shows that a write waits for as long as the replica is waited for.
func TestFrozenReplicaStallsGrantsOnceWhateverTheTimeout(t *testing.T) {
	t.Parallel()
	for _, timeout := range []time.Duration{config.DefaultTimeout, 15 * time.Second, 2 * time.Minute} {
		virtually(t, timeout.String(), func(t *testing.T) {
			servers := redistest.StartReplicated(t, 2)
			frozen := servers.Replicas()[0]
			l := clientOf(t, config.Replicated(servers.Master().URL(), frozen.URL(), servers.Replicas()[1].URL()), replyTimeout(timeout))
			attempt := func() {
				hold, err := l.TryLock(t.Context())
				require.NoError(t, err)
				fixture.Release(t, hold)
			}
			attempt()
			frozen.Freeze(t)
			defer frozen.Thaw(t)
			require.InDelta(t, 500*time.Millisecond, took(attempt), float64(350*time.Millisecond))
			for range 10 {
				time.Sleep(2 * time.Second)
				require.Less(t, took(attempt), 350*time.Millisecond)
			}
		})
	}
}

// The answers of this replica take longer than a round is valid, but less than its time.
func TestReplicaThatAlwaysAnswersSlowlyDoesNotStopGrants(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 2)
		relay := redistest.NewRelay(t, w.next)
		relay.Delay(600*time.Millisecond, 600*time.Millisecond)
		w.Client = w.open(behind(w.next, relay), replyTimeout(15*time.Second))
		w.requireGrant()
		w.servers.Replicas()[1].Kill(t)
		for range 5 {
			w.requireGrant()
			time.Sleep(3 * time.Second)
		}
	})
}

// A sentinel kills the connections of the replicas that it reconfigures, also one that is just
// logging in. The client has no connection to this replica yet.
func TestPromotedReplicaIsAskedAgainAfterItClosedANewConnection(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 2)
		relay := redistest.NewRelay(t, w.next)
		relay.Delay(30*time.Millisecond, 30*time.Millisecond)
		var closed atomic.Bool
		relay.OnRequest(func(cmd []string) redistest.Action {
			if strings.EqualFold(cmd[0], "HELLO") && !closed.Swap(true) {
				return redistest.CutRequest()
			}
			return redistest.Pass()
		})
		w.Client = w.open(behind(w.next, relay))
		w.requireGrant()
		require.Zero(t, relay.Conns())
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(850 * time.Millisecond))) // the sentinels ping soon
		w.promote()
		w.change(func() { w.sentinels[2].unreachable = true })
		requireOneHolder(t, w.next, rlock.New(w.Client, fixture.LockName))
		require.True(t, closed.Load())
	})
}

func TestRenewalsDoNotWaitForAFrozenReplicaAsLongAsGrants(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 2)
		w.Client = w.open(replyTimeout(time.Minute))
		hold := w.Take(w.Lock())
		require.NoError(t, hold.Extend(t.Context(), 4*time.Second))
		w.next.Freeze(t)
		defer w.next.Thaw(t)
		time.Sleep(20 * time.Second)
		require.NoError(t, hold.Err())
	})
}
