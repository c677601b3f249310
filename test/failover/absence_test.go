package failover_test

import (
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/rlock"
)

// The other replica has been stopped for long. That says nothing of this one, which may be cut off
// and about to be promoted.
func TestSilentReplicaHasItsTimeBesideAStoppedOne(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newReplicated(t, 2)
		p.servers.Replicas()[1].Kill(t)
		p.Release(p.Take(p.Lock()))
		time.Sleep(time.Minute)
		p.Release(p.Take(p.Lock()))
		time.Sleep(time.Second)
		p.freezeReplicas(1)
		_, err := p.Lock().TryLock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrNotReplicated)
		require.InDelta(t, 8, took(func() { p.Release(p.Take(p.Lock())) }).Seconds(), 3)
	})
}

// One replica was taken out on purpose. Another one that turns out to be a master is a new
// question, however the ids of their data compare.
func TestPromotedReplicaHasItsTimeBesideOneThatWasTakenOut(t *testing.T) {
	t.Parallel()
	for name, hidden := range map[string]int{"LowerID": 0, "HigherID": 1} {
		virtually(t, name, func(t *testing.T) {
			p := newReplicated(t, 3)
			p.Release(p.Take(p.Lock()))
			replicas := p.servers.Replicas()
			for _, replica := range replicas[:2] {
				replica.Do(t, "REPLICAOF", "NO", "ONE")
			}
			replicas[hidden].Freeze(t)
			p.Release(p.Take(p.Lock()))
			replicas[hidden].Thaw(t)
			time.Sleep(2 * time.Second)
			_, err := p.Lock().TryLock(t.Context())
			require.ErrorIs(t, err, redlatch.ErrNotReplicated)
			p.Release(p.Take(p.Lock()))
		})
	}
}

// openAtOneSentinel replaces the client by one whose config has only the first sentinel.
func (w *watched) openAtOneSentinel() {
	w.Helper()
	w.Client = w.open(func(c *config.Config) { c.Servers = config.Sentinel("locks", w.urls[0]) })
}

func TestSentinelSpeaksForThoseThatTheClientCannotReach(t *testing.T) {
	t.Parallel()
	behindFirewall := func(t *testing.T, replicas int) *watched {
		w := newWatched(t, replicas)
		w.change(func() { w.sentinels[1].firewalled, w.sentinels[2].firewalled = true, true })
		w.openAtOneSentinel()
		w.Release(w.Take(w.Lock()))
		return w
	}
	for replicas := 1; replicas <= 2; replicas++ {
		virtually(t, fmt.Sprint("Replicas", replicas), func(t *testing.T) {
			w := behindFirewall(t, replicas)
			w.next.Freeze(t)
			defer w.next.Thaw(t)
			w.Release(w.Take(w.Lock()))
			w.openAtOneSentinel()
			w.Release(w.Take(w.Lock()))
		})
	}
	virtually(t, "OthersHavePromotedIt", func(t *testing.T) {
		w := behindFirewall(t, 2)
		w.change(func() { w.down[w.next] = true })
		time.Sleep(10 * time.Second)
		w.promote()
		w.nameAfter(2 * time.Second)
		w.RequireSoleHolder(w.Take(w.Lock()), 1)
	})
}

func TestReplicaThatHangsIsNotWaitedForAgainAndAgain(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newReplicated(t, 2)
		pair := func() { p.Release(p.Take(p.Lock())) }
		pair()
		hung := p.servers.Replicas()[0]
		hung.Freeze(t)
		pair()
		time.Sleep(10 * time.Second)
		var all []time.Duration
		for range 30 {
			all = append(all, took(pair))
			time.Sleep(2 * time.Second)
		}
		// A server in memory shows no lag in INFO, so WAIT gives the replica 100 ms every 5 s.
		require.Less(t, slices.Max(all), 150*time.Millisecond, all)

		hung.Thaw(t)
		hung.Do(t, "REPLICAOF", "NO", "ONE")
		time.Sleep(time.Second)
		_, err := p.Lock().TryLock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrNotReplicated, "it is still asked")
	})
}

func TestDeadReplicaIsGivenUpWithOneConfiguredSentinel(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 2)
		w.next.Kill(t)
		w.change(func() { w.down[w.next] = true })
		w.openAtOneSentinel()
		w.Release(w.Take(w.Lock()))
		time.Sleep(10 * time.Second)
		living := w.servers.Replicas()[1]
		living.ResetStats(t)
		for range 20 {
			w.Release(w.Take(w.Lock()))
			time.Sleep(2 * time.Second)
		}
		require.LessOrEqual(t, living.CommandStats(t)["info"], int64(1), "the test's own: nobody is asked about a failover")
	})
}

// No list of the master has the replica, since it is back for a moment only.
func TestReplicaThatIsPromotedRightAfterItsRestartIsNoticed(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 2)
		w.next.Kill(t)
		w.Release(w.Take(w.Lock()))
		time.Sleep(10 * time.Millisecond)
		w.next.Restart(t)
		host, port, _ := net.SplitHostPort(w.old.Addr())
		w.next.Do(t, "REPLICAOF", host, port)
		w.servers.WaitOK(t)
		w.promote()
		w.nameAfter(time.Second)
		w.RequireSoleHolder(w.Take(w.Lock()), 1)
	})
}

// The sentinels ping the master just before the replica is missed, and again 1.1 s later. Just
// before that, a round of questions begins that waits for the replica.
func TestSingleAttemptOutlastsALatePingAndASlowRound(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 2)
		ping := func() {
			for i := range w.sentinels {
				w.sentinels[i].lostMaster = time.Now()
			}
		}
		w.Take(rlock.New(w.Client, "held")) // the check of a release would miss the replica first
		w.next.Kill(t)
		attempt := fixture.Go(t, func() error { _, err := w.Lock().TryLock(t.Context()); return err })
		time.Sleep(90 * time.Millisecond) // WAIT takes 100 ms
		w.change(ping)
		time.AfterFunc(1100*time.Millisecond, func() { w.change(ping) })
		time.Sleep(960 * time.Millisecond)
		w.next.Restart(t)
		w.next.Freeze(t)
		defer w.next.Thaw(t)
		require.NoError(t, attempt.Ends())
	})
}

// WAIT and the wait for the voters together are as long as Timeout.
func TestHandOffAtADoubtedMasterLeavesUnlockTimeToSettle(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		w.Client = w.open(func(c *config.Config) { c.HandOffWindow = time.Minute })
		hold := w.Take(w.Lock(), redlatch.WithLease(time.Minute)) // its hand-off takes a script
		waiter := w.Queue(w.Lock())
		w.next.Freeze(t)
		w.change(func() { w.sentinels[1].unreachable, w.sentinels[2].unreachable = true, true })
		time.Sleep(1500 * time.Millisecond)
		w.Release(hold)
		w.next.Thaw(t)
		w.Release(waiter.Succeeds())
	})
}
