package failover_test

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// toMaster is the round trip of these tests. The replica is much farther away.
const toMaster = 10 * time.Millisecond

// eachRecountedKind runs test for the kinds whose nested calls wait for no replica.
func eachRecountedKind(t *testing.T, test func(t *testing.T, kind fixture.MakeLock)) {
	t.Helper()
	for _, name := range []string{"plain", "fair", "fenced", "grouped", "multi"} {
		virtually(t, name, func(t *testing.T) { test(t, fixture.EveryKind()[name]) })
	}
}

func withDistantReplica(t *testing.T, changes ...func(*config.Config)) (f *fixture.Fixture, replica *redistest.Node) {
	t.Helper()
	servers := redistest.StartReplicated(t, 1)
	f = fixture.NewOfMaster(t, servers, changes...)
	f.Relay.Delay(toMaster/2, toMaster/2)
	replica = servers.Replicas()[0]
	replica.DelayAcks(distant)
	return f, replica
}

func runNested(f *fixture.Fixture, outer *redlatch.Hold, l redlatch.Locker, opts ...redlatch.AcquireOption) (roundTrips int) {
	f.Helper()
	return int(took(func() {
		require.NoError(f, redlatch.Run(outer.Context(), l, func(context.Context) error { return nil }, opts...))
	}) / toMaster)
}

func TestNestedRunTakesTwoRoundTripsAtEachAgeOfTheLease(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"plain", "fair", "fenced", "grouped"} {
		virtually(t, name, func(t *testing.T) {
			f, _ := withDistantReplica(t)
			lock := fixture.EveryKind()[name](f.Client, fixture.LockName)
			outer := f.Take(lock, redlatch.WithMaxHold(time.Hour))
			for range 12 {
				require.Equal(t, 2, runNested(f, outer, lock))
				time.Sleep(time.Second)
			}
			f.Release(outer)
			f.IsFree(lock)
		})
	}
}

func TestNestedMultiLockTakesThreeRoundTrips(t *testing.T) {
	t.Parallel()
	for _, size := range []int{2, 3, 20} {
		virtually(t, strconv.Itoa(size), func(t *testing.T) {
			f, _ := withDistantReplica(t)
			var members []redlatch.Locker
			for i := range size {
				if name := fmt.Sprint("account:", i*7%size); i%2 == 0 {
					members = append(members, rlock.New(f.Client, name))
				} else {
					members = append(members, fencedlock.New(f.Client, name))
				}
			}
			lock := multilock.New(members...)
			outer := f.Take(lock)
			require.Equal(t, 3, runNested(f, outer, lock))
			require.Equal(t, 3, runNested(f, outer, lock, redlatch.WithWait(0)))
			f.Release(outer)
			fixture.IsFree(t, members...)
		})
	}
}

func TestNestedCallNeitherWaitsForASilentReplicaNorProlongsTheTrust(t *testing.T) {
	t.Parallel()
	eachRecountedKind(t, func(t *testing.T, kind fixture.MakeLock) {
		f, replica := withDistantReplica(t)
		lock := kind(f.Client, fixture.LockName)
		outer := f.Take(lock)
		confirmed := outer.ValidUntil()
		replica.Freeze(t)
		defer replica.Thaw(t)
		time.Sleep(5 * time.Second)
		require.LessOrEqual(t, runNested(f, outer, lock), 3)
		inner := f.TakeAs(outer.Context(), lock)
		require.Equal(t, confirmed, inner.ValidUntil())
		require.Equal(t, confirmed, outer.ValidUntil())
		require.Equal(t, outer.Token(), inner.Token())
	})
}

func TestNestedCallThatReliesOnMoreThanItsCountWaitsForTheReplica(t *testing.T) {
	t.Parallel()
	const lease = config.DefaultLockWatchdogTimeout
	type options = []redlatch.AcquireOption
	for name, c := range map[string]struct {
		outerKind, innerKind string
		outer, inner         options
		replicas             int
	}{
		"under a fixed lease":       {outer: options{redlatch.WithLease(lease)}},
		"under a long fixed lease":  {outer: options{redlatch.WithLease(time.Hour)}},
		"near the limit":            {outer: options{redlatch.WithMaxHold(lease)}},
		"with a fixed lease":        {inner: options{redlatch.WithLease(lease)}},
		"with a minimum hold":       {inner: options{redlatch.WithMinHold(time.Second)}},
		"with a note":               {inner: options{redlatch.WithNote("refund")}},
		"for the first token":       {outerKind: "plain", innerKind: "fenced"},
		"of a reader":               {outerKind: "read", innerKind: "read"},
		"of a writer":               {outerKind: "write", innerKind: "write"},
		"with a number of replicas": {replicas: 1},
	} {
		virtually(t, name, func(t *testing.T) {
			f, _ := withDistantReplica(t, func(cfg *config.Config) {
				if c.replicas > 0 {
					cfg.CheckLockSyncedSlaves = config.SyncedSlavesAtLeast(c.replicas)
				}
			})
			lock := func(kind string) redlatch.Locker {
				return fixture.EveryKind()[cmp.Or(kind, "plain")](f.Client, fixture.LockName)
			}
			outer := f.Take(lock(c.outerKind), c.outer...)
			require.Greater(t, took(func() { f.TakeAs(outer.Context(), lock(c.innerKind), c.inner...) }), distant)
		})
	}
}

// A renewed hold has not asked for the hour that the first nested call leaves.
func TestNestedCallThatShortensTheLeaseShortensTheTrust(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		f, _ := withDistantReplica(t)
		outer := f.Take(f.Lock())
		runNested(f, outer, f.Lock(), redlatch.WithLease(time.Hour))
		require.Greater(t, time.Until(outer.ValidUntil()), 50*time.Minute)
		f.TakeAs(outer.Context(), f.Lock())
		f.RequireTrustWithinTTL(outer)
		require.LessOrEqual(t, time.Until(outer.ValidUntil()), config.DefaultLockWatchdogTimeout)
	})
}

// Each renewal overlaps several nested calls.
func TestLoopOfNestedCallsKeepsItsHold(t *testing.T) {
	t.Parallel()
	eachRecountedKind(t, func(t *testing.T, kind fixture.MakeLock) {
		f, _ := withDistantReplica(t, fixture.Watchdog(6*time.Second))
		lock := kind(f.Client, fixture.LockName)
		outer := f.Take(lock)
		for began := time.Now(); time.Since(began) < 7*time.Second; {
			runNested(f, outer, lock)
			require.Greater(t, time.Until(outer.ValidUntil()), 3500*time.Millisecond)
		}
		f.Release(outer)
	})
}

// Each renewal overlaps nested calls that leave their entry to the resolver. The reply comes within
// session.CancelGrace on the short route, and after it on the long one.
func TestLoopOfNestedCallsThatGiveUpKeepsItsHold(t *testing.T) {
	t.Parallel()
	for name, roundTrip := range map[string]time.Duration{"short route": toMaster, "long route": 80 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			eachRecountedKind(t, func(t *testing.T, kind fixture.MakeLock) {
				f, _ := withDistantReplica(t, fixture.Watchdog(6*time.Second))
				f.Relay.Delay(roundTrip/2, roundTrip/2)
				lock := kind(f.Client, fixture.LockName)
				outer := f.Take(lock)
				for began := time.Now(); time.Since(began) < 13*time.Second; {
					ctx, cancel := context.WithCancel(outer.Context())
					time.AfterFunc(time.Millisecond, cancel)
					_, err := lock.Lock(ctx)
					require.ErrorIs(t, err, context.Canceled)
					runNested(f, outer, lock)
				}
				f.Release(outer)
				f.IsFree(lock)
			})
		})
	}
}

// Each hold is unlocked while the next one is being entered, so the owner is often without a hold.
func TestChainOfHoldsOfOneOwnerKeepsItsLockAndToken(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		f, _ := withDistantReplica(t, fixture.Watchdog(6*time.Second))
		lock, owner := fencedlock.New(f.Client, fixture.LockName), redlatch.WithThreadID(t.Context(), 7)
		hold := f.TakeAs(owner, lock)
		token := hold.Token()
		for began := time.Now(); time.Since(began) < 7*time.Second; {
			next := f.StartAs(owner, lock)
			time.Sleep(toMaster / 2)
			f.Release(hold)
			hold = next.Succeeds()
			require.Equal(t, token, hold.Token())
			require.Greater(t, time.Until(hold.ValidUntil()), 3500*time.Millisecond)
		}
		f.Release(hold)
		f.IsFree(lock)
	})
}

// The re-entry has run before the lock was deleted, but its reply comes after the next grant.
func TestLateReplyOfAReentryDoesNotDisplaceTheNextHolder(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		f, _ := withDistantReplica(t)
		owner := redlatch.WithThreadID(t.Context(), 7)
		outer := f.TakeAs(owner, f.Lock())
		runNested(f, outer, f.Lock()) // loads the script
		late := make(chan struct{})
		trap := f.Relay.Next(fixture.RunsScript("reenter"), redistest.HoldReply(late))
		entry := f.StartAs(owner, f.Lock(), redlatch.WithWait(0))
		trap.AwaitReply(t)
		f.Server.Do(t, "DEL", fixture.LockName)
		next := f.Take(f.Lock())
		f.IsLost(outer, redlatch.ErrLost)
		close(late)
		require.ErrorIs(t, entry.Ends(), redlatch.ErrNotAcquired)
		require.NoError(t, next.Err())
		f.Release(next)
		f.IsFree(f.Lock())
	})
}

func TestFailoverThatLosesNestedStepsLeavesOneOwnerAndThenAFreeLock(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		copied, lost int  // the hold counts at the new master and at the old one
		unanswered   bool // the old master dies during a further entry
	}{
		"entry": {1, 2, false}, "release": {3, 1, false}, "entries and a reply": {1, 3, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			eachRecountedKind(t, func(t *testing.T, kind fixture.MakeLock) {
				b := newLaggingReplica(t)
				lock, rival := kind(b.Client, fixture.LockName), kind(b.Other, fixture.LockName)
				holds := []*redlatch.Hold{b.Take(lock)}
				countTo := func(count int) {
					for len(holds) < count {
						holds = append(holds, b.TakeAs(holds[0].Context(), lock))
					}
					for ; len(holds) > count; holds = holds[:len(holds)-1] {
						b.Release(holds[len(holds)-1])
					}
				}
				countTo(c.copied)
				time.Sleep(time.Second)
				b.newMaster.Do(t, "REPLICAOF", "NO", "ONE") // the client has not heard of that yet
				countTo(c.lost)
				if c.unanswered {
					b.master.Freeze(t)
					entry := b.StartAs(holds[len(holds)-1].Context(), lock)
					time.Sleep(toMaster)
					b.takeOver()
					holds = append(holds, entry.Succeeds())
				} else {
					b.takeOver()
				}
				for len(holds) > 0 {
					time.Sleep(config.DefaultLockWatchdogTimeout + time.Second)
					require.NoError(t, holds[0].Err())
					_, err := rival.TryLock(t.Context())
					require.ErrorIs(t, err, redlatch.ErrNotAcquired)
					countTo(len(holds) - 1)
				}
				b.IsFree(rival)
			})
		})
	}
}
