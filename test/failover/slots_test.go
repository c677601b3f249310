package failover_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/lua"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// A read hold has a second key, which marks it. If that one ended during the move, the next
// reader's release would let writers in.
func TestReadHoldKeepsWritersOutWhileItsSlotMoves(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		d := newCluster(t, fixture.Watchdog(2*fixture.ShortWatchdog()))
		mine, others := rwlock.New(d.Client, fixture.LockName), rwlock.New(d.Other, fixture.LockName)
		hold := d.Take(mine.Read())
		slot, to := d.cluster.Slot(fixture.LockName), d.elsewhere()
		d.cluster.BeginMove(t, slot, to)
		d.cluster.MoveKeys(t, slot, to, "{"+fixture.LockName+"}:"+hold.Owner().String()+":rwlock_timeout:1")
		<-time.After(fixture.ShortWatchdog()) // a renewal is due, and can't reach both keys
		d.cluster.MoveKeys(t, slot, to)
		d.cluster.EndMove(t, slot, to)
		d.renewedOften()
		d.Release(d.Take(others.Read()))
		d.IsHeld(others.Write())
		d.Release(hold)
		require.Empty(t, d.leftovers())
	})
}

// However long one of its keys is here and the other there. A release needs both in one place: when
// that takes too long it goes on in the background.
func TestReadHoldIsRenewedWhileItsKeysAreOnTwoNodes(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		d := newCluster(t, fixture.Watchdog(fixture.ShortWatchdog()))
		l := rwlock.New(d.Client, fixture.LockName)
		hold, leaving := d.Take(l.Read()), d.Take(l.Read())
		slot, to := d.cluster.Slot(fixture.LockName), d.elsewhere()
		d.cluster.BeginMove(t, slot, to)
		for _, h := range []*redlatch.Hold{hold, leaving} {
			d.cluster.MoveKeys(t, slot, to, "{"+fixture.LockName+"}:"+h.Owner().String()+":rwlock_timeout:1")
		}
		d.renewedOften()
		release := d.StartUnlock(leaving)
		d.renewedOften()
		d.cluster.MoveKeys(t, slot, to)
		d.cluster.EndMove(t, slot, to)
		if err := release.Ends(); err != nil {
			require.ErrorIs(t, err, redlatch.ErrUnavailable)
		}
		d.renewedOften()
		d.Release(hold)
		d.Until(func() bool { return len(d.leftovers()) == 0 }, "the release was forgotten")
	})
}

// A write hold has one key, but its owner can have read holds as well.
func TestWriteHoldIsRenewedWhileItsSlotMoves(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		d := newCluster(t, fixture.Watchdog(fixture.ShortWatchdog()))
		l := rwlock.New(d.Client, fixture.LockName)
		hold := d.Take(l.Write())
		slot, to := d.cluster.Slot(fixture.LockName), d.elsewhere()
		d.cluster.BeginMove(t, slot, to)
		d.renewedOften()
		d.cluster.MoveKeys(t, slot, to)
		d.renewedOften()
		d.cluster.EndMove(t, slot, to)
		d.Release(hold)
		require.Empty(t, d.leftovers())
	})
}

// A release and an acquisition have several keys, which no server has all of while the slot moves:
// they wait for the end of the move.
func TestCallsWaitForTheEndOfASlotsMove(t *testing.T) {
	t.Parallel()
	d := newCluster(t)
	relays, through := d.relays()
	d.Client = d.open(nil, through, fixture.Patient)
	hold := d.Take(d.Lock())
	slot, from, to := d.cluster.Slot(fixture.LockName), d.master(), d.elsewhere()
	var releases, acquisitions atomic.Int32
	relays[from].OnRequest(func(cmd []string) redistest.Action {
		switch {
		case fixture.RunsScript("release")(cmd):
			releases.Add(1)
		case fixture.RunsScript("acquire")(cmd):
			acquisitions.Add(1)
		}
		return redistest.Pass()
	})
	d.cluster.BeginMove(t, slot, to)
	release, acquisition := d.StartUnlock(hold), d.Start(rlock.New(d.Client, "{"+fixture.LockName+"}"))
	d.Until(func() bool { return releases.Load() > 1 && acquisitions.Load() > 1 }, "both are sent again: they were not served")
	d.cluster.MoveKeys(t, slot, to)
	d.cluster.EndMove(t, slot, to)
	require.NoError(t, release.Ends())
	d.Release(acquisition.Succeeds())
	require.Empty(t, d.leftovers())
}

// Holds on the other nodes are renewed as if nothing had happened, and those on the frozen one are
// told when their trust ends.
func TestFrozenNodeCostsNoLockOfTheOthers(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const locks = 90
		d := newDeployment(t, redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithConfig("cluster-require-full-coverage", "no")),
			fixture.Watchdog(fixture.ShortWatchdog()), func(c *config.Config) { c.Timeout = fixture.ShortWatchdog() / 4 })
		frozen := d.master()
		var lost, kept []*redlatch.Hold
		for i := range locks {
			name := fmt.Sprintf("order:%d", i)
			hold := d.Take(rlock.New(d.Client, name))
			if d.cluster.MasterOf(t, name) == frozen {
				lost = append(lost, hold)
			} else {
				kept = append(kept, hold)
			}
		}
		require.NotEmpty(t, lost)
		require.NotEmpty(t, kept)
		frozen.Freeze(t)
		t.Cleanup(func() { frozen.Thaw(t) })
		for _, hold := range lost {
			d.RequireLost(hold, "could not be renewed")
		}
		for range 3 {
			d.renewedOften()
		}
		for _, hold := range kept {
			require.NoError(t, hold.Err())
			d.Release(hold)
		}
		// Locks of the others are taken and released as ever.
		for i := range locks {
			name := fmt.Sprintf("order:%d", i)
			if d.cluster.Slot(name) == d.cluster.Slot(fixture.LockName) || d.cluster.MasterOf(t, name) == frozen {
				continue
			}
			d.Release(d.Take(rlock.New(d.Client, name)))
		}
	})
}

// However far apart they were acquired: otherwise many holds cost many scripts, since only those of
// one slot can share one.
func TestHoldsOfOneSlotComeToBeRenewedTogether(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const one, two = "{order:1001}:1", "{order:1001}:2"
		d := newCluster(t, fixture.Watchdog(fixture.ShortWatchdog()))
		first := d.Take(rlock.New(d.Client, one))
		second := d.Take(rlock.New(d.Client, two))
		// As if it were acquired some time later: it falls due later too, by more than what is due soon
		// in any case.
		require.NoError(t, second.Extend(t.Context(), fixture.ShortWatchdog()*108/100))
		monitor := d.cluster.MasterOf(t, one).Monitor(t)
		together := fixture.RunsScript("renew", one, two)
		monitor.Await(t, func(c redistest.Command) bool { return together(c.Args) })
		d.renewedOften()
		d.Release(first)
		d.renewedOften()
		d.Release(second)
		require.Empty(t, d.leftovers())
	})
}

// slotWatch sees every script that the masters are sent.
type slotWatch struct {
	*deployment
	monitors map[*redistest.Node]*redistest.Monitor
}

func (d *deployment) watch() *slotWatch {
	d.Helper()
	w := &slotWatch{deployment: d, monitors: make(map[*redistest.Node]*redistest.Monitor)}
	for _, n := range d.cluster.Masters(d) {
		n.Do(d, "CONFIG", "RESETSTAT")
		w.monitors[n] = n.Monitor(d)
	}
	return w
}

// keepToOneSlot says that the keys of each script share a slot, and returns those of each.
func (w *slotWatch) keepToOneSlot() (keys [][]string) {
	w.Helper()
	for n, monitor := range w.monitors {
		for _, c := range monitor.Commands(w) {
			if c.FromScript() || !redistest.SendsScript()(c.Args) {
				continue
			}
			count, err := strconv.Atoi(c.Args[2])
			require.NoError(w, err)
			of := c.Args[3 : 3+count]
			for _, key := range of {
				require.Equal(w, w.cluster.Slot(of[0]), w.cluster.Slot(key), "%s", c)
			}
			keys = append(keys, of)
		}
		// The server refuses such a script before it is shown.
		require.NotContains(w, n.Do(w, "INFO", "errorstats").Text(), "CROSSSLOT")
	}
	return keys
}

// Locks of every kind in many slots, several in each. They are renewed with those of their own slot
// and no other.
func TestRenewalsOfManySlotsKeepToOneSlotEach(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const slots, each, rounds = 8, 2, 3
		d := newCluster(t, fixture.Watchdog(fixture.ShortWatchdog()))
		watch := d.watch()
		var holds []*redlatch.Hold
		left := make(map[string]int) // renewals to come of each lock
		for kind, lock := range fixture.EveryKind() {
			for i := range slots * each {
				name := fmt.Sprintf("{order:%d}:%s:%d", i/each, kind, i%each)
				hold := d.Take(lock(d.Client, name))
				holds = append(holds, hold, d.TakeAs(hold.Context(), lock(d.Client, name)))
				left[name] = rounds
			}
		}
		for len(left) > 0 {
			event := <-d.seen // each lock is renewed or lost
			require.NotEqual(t, redlatch.EventLost, event.Kind, "%s: %v", event.Name, event.Err)
			if event.Kind != redlatch.EventRenewed {
				continue
			}
			left[event.Name]--
			if left[event.Name] <= 0 {
				delete(left, event.Name)
			}
		}
		for _, hold := range holds {
			d.Release(hold)
		}
		together := 0
		for _, keys := range watch.keepToOneSlot() {
			if slices.Contains(keys, "{order:1}:plain:0") && slices.Contains(keys, "{order:1}:plain:1") {
				together++
			}
		}
		require.Positive(t, together)
	})
}

// Read holds that are parts of a multi-lock, with a lease that is set when all are held, entered
// again, extended and renewed.
func TestReadHoldsOfAMultiLockKeepToTheirSlots(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		d := newCluster(t, fixture.Watchdog(fixture.ShortWatchdog()))
		var members []redlatch.Locker
		var slots []uint16
		for _, n := range d.cluster.Masters(t) {
			name := d.nameOn(n)
			members, slots = append(members, rwlock.New(d.Client, name).Read()), append(slots, d.cluster.Slot(name))
		}
		lock := multilock.New(members...)
		watch := d.watch()
		for _, opts := range [][]redlatch.AcquireOption{nil, {redlatch.WithLease(time.Minute)}} {
			hold := d.Take(lock, opts...)
			again := d.TakeAs(hold.Context(), lock, opts...)
			if opts == nil {
				d.renewedOften()
			}
			require.NoError(t, again.Extend(t.Context(), time.Minute))
			d.Release(again, hold)
		}
		scripts := make(map[uint16]int)
		for _, keys := range watch.keepToOneSlot() {
			if len(keys) > 1 {
				scripts[d.cluster.Slot(keys[0])]++
			}
		}
		for _, slot := range slots {
			require.Positive(t, scripts[slot], "no script with the keys of several holds")
		}
		require.Empty(t, d.leftovers())
	})
}

// A line on which each round trip takes long costs a round of renewals a few of them, not one for
// each slot: slot after slot, these locks would take ten seconds.
func TestSlowLineCostsNoneOfManyLocks(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const locks, takers, rounds = 1500, 256, 3
		d := newDeployment(t, redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithRelays()), fixture.Watchdog(3*fixture.ShortWatchdog()))
		for _, n := range d.cluster.Nodes() {
			n.Relay().Delay(0, 20*time.Millisecond)
		}
		holds := make([]*redlatch.Hold, locks)
		each := func(do func(i int)) {
			var all sync.WaitGroup
			for taker := range takers {
				all.Go(func() {
					for i := taker; i < locks; i += takers {
						do(i)
					}
				})
			}
			all.Wait()
		}
		each(func(i int) {
			hold, err := rlock.New(d.Client, fmt.Sprintf("order:%d", i)).Lock(context.Background())
			assert.NoError(t, err)
			holds[i] = hold
		})
		require.False(t, t.Failed())
		renewed, left := make(map[string]int), locks
		for left > 0 {
			e := <-d.seen // each lock is renewed or lost
			require.NotEqual(t, redlatch.EventLost, e.Kind, "%s: %v", e.Name, e.Err)
			if e.Kind != redlatch.EventRenewed {
				continue
			}
			renewed[e.Name]++
			if renewed[e.Name] == rounds {
				left--
			}
		}
		each(func(i int) { assert.NoError(t, holds[i].Unlock(context.Background())) })
		require.Empty(t, d.leftovers())
	})
}

// What is in doubt on one node is settled while another one, which has its own doubts, says
// nothing.
func TestSilentNodeDoesNotHoldUpTheSettlingOnOthers(t *testing.T) {
	t.Parallel()
	d := newCluster(t)
	relays, through := d.relays()
	d.Client = d.open(nil, through, func(c *config.Config) { c.Timeout, c.RetryAttempts = time.Minute, config.NoRetry })
	silent, healthy := d.master(), d.elsewhere()
	name := d.nameOn(healthy)
	var settles atomic.Bool
	leaveInDoubt := func(n *redistest.Node, name string) {
		for _, script := range lua.Catalog() {
			n.Do(t, "SCRIPT", "LOAD", script.Source)
		}
		relays[n].OnRequest(func(cmd []string) redistest.Action {
			if !settles.Load() && fixture.RunsScript("settle")(cmd) {
				return redistest.CutRequest()
			}
			return redistest.Pass()
		})
		relays[n].Next(fixture.RunsScript("acquire"), redistest.LoseReply())
		_, err := rlock.New(d.Client, name).TryLock(t.Context())
		require.Error(t, err)
		require.NotErrorIs(t, err, redlatch.ErrNotAcquired)
		require.Equal(t, int64(1), n.Do(t, "EXISTS", name).Int())
	}
	free := func(n *redistest.Node, name string) {
		d.Until(func() bool { return n.Do(t, "EXISTS", name).Int() == 0 }, name+" stays behind")
	}
	leaveInDoubt(silent, fixture.LockName)
	speaks := make(chan struct{})
	speak := sync.OnceFunc(func() { close(speaks) })
	t.Cleanup(speak)
	relays[silent].Next(fixture.RunsScript("settle"), redistest.HoldRequest(speaks)).AwaitRequest(t)

	leaveInDoubt(healthy, name)
	settles.Store(true)
	free(healthy, name)
	speak()
	free(silent, fixture.LockName)
}

// Of the locks of a slot that moves, those that are still here are renewed here, as those of other
// slots, also behind one that is already at a silent node.
func TestLocksThatHaveNotMovedYetAreRenewedWhereTheyAre(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const locks, rounds = 6, 3
		d := newDeployment(t, redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithConfig("cluster-require-full-coverage", "no")),
			fixture.Watchdog(2*fixture.ShortWatchdog()))
		to := d.elsewhere()
		var holds []*redlatch.Hold
		for i := range locks {
			holds = append(holds, d.Take(rlock.New(d.Client, fmt.Sprintf("{%s}:%d", fixture.LockName, i))))
		}
		holds = append(holds, d.Take(rlock.New(d.Client, d.nameOn(d.master()))))
		first := fmt.Sprintf("{%s}:%d", fixture.LockName, 0) // whose renewal is due first each time
		d.cluster.BeginMove(t, d.cluster.Slot(fixture.LockName), to)
		d.cluster.MoveKeys(t, d.cluster.Slot(fixture.LockName), to, first)
		to.Freeze(t)
		t.Cleanup(func() { to.Thaw(t) })
		renewed := make(map[string]int)
		for left := len(holds) - 1; left > 0; {
			event := <-d.seen
			require.False(t, event.Kind == redlatch.EventLost && event.Name != first, "%s: %v", event.Name, event.Err)
			if event.Kind != redlatch.EventRenewed || event.Name == first {
				continue
			}
			renewed[event.Name]++
			if renewed[event.Name] == rounds {
				left--
			}
		}
		d.RequireLost(holds[0], "could not be renewed")
		for _, hold := range holds[1:] {
			require.NoError(t, hold.Err())
		}
	})
}

// A master that starts, or is kept busy by a script, is no reason not to open, nor one to take the
// cluster for an old one.
func TestClusterIsOpenedWhileOneMasterCanNotAnswer(t *testing.T) {
	t.Parallel()
	d := newCluster(t)
	relays, through := d.relays()
	// The one that comes first where they are asked in order.
	first := slices.MinFunc(d.cluster.Masters(t), func(a, b *redistest.Node) int { return cmp.Compare(relays[a].Addr(), relays[b].Addr()) })
	name := fixture.LockName
	if d.master() == first {
		name = d.nameOn(d.elsewhere())
	}
	for _, words := range []string{
		"LOADING Redis is loading the dataset in memory",
		"BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
	} {
		relays[first].OnRequest(func(cmd []string) redistest.Action {
			if redistest.Sends("HELLO")(cmd) {
				return redistest.Pass()
			}
			return redistest.AnswerError(words)
		})
		lock := rlock.New(d.open(nil, through, fixture.NoFallbackPoll), name)
		hold := d.Take(lock)
		waiter := d.Start(lock)
		d.Until(func() bool { return d.cluster.MasterOf(t, name).Listeners(t, "redisson_lock__channel:{"+name+"}") > 0 },
			"the waiter's subscription")
		d.Release(hold)
		d.Release(waiter.Succeeds())
	}
}

// An inner function has entered the lock again. It leaves the lock while its keys are on their way,
// and so its release must wait.
func TestOuterHoldIsRenewedWhenTheInnerOneEndsDuringAMove(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		d := newCluster(t, fixture.Watchdog(fixture.ShortWatchdog()))
		l := rlock.New(d.Client, fixture.LockName)
		outer := d.Take(l)
		inner := d.TakeAs(outer.Context(), l)
		slot, to := d.cluster.Slot(fixture.LockName), d.elsewhere()
		d.cluster.BeginMove(t, slot, to)
		d.cluster.MoveKeys(t, slot, to, fixture.LockName)
		require.ErrorIs(t, inner.Unlock(context.Background()), redlatch.ErrUnavailable)
		d.renewedOften()
		require.NoError(t, outer.Err())
		d.cluster.MoveKeys(t, slot, to)
		d.cluster.EndMove(t, slot, to)
		d.Release(outer)
		d.Until(func() bool { return len(d.leftovers()) == 0 }, "the release was forgotten")
	})
}
