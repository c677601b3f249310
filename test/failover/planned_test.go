package failover_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// virtually runs a test on the virtual clock, beside others.
func virtually(t *testing.T, name string, test func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		fixture.Virtual(t, test)
	})
}

// The old master goes on, and a second replica still acknowledges what it writes.
func TestLockDuringAPlannedFailoverIsTakenAtTheNewMaster(t *testing.T) {
	t.Parallel()
	clients := map[string]func(w *watched){
		"Busy":  func(w *watched) { w.Release(w.Take(w.Lock())); w.promote() },
		"Quiet": func(w *watched) { w.Release(w.Take(w.Lock())); time.Sleep(time.Minute); w.promote() },
		"New":   func(w *watched) { w.promote(); w.Client = w.open() },
	}
	for replicas := 1; replicas <= 2; replicas++ {
		for name, begin := range clients {
			virtually(t, fmt.Sprint(name, replicas), func(t *testing.T) {
				w := newWatched(t, replicas)
				begin(w)
				w.nameAfter(time.Second)
				require.Less(t, took(func() {
					hold, err := w.Lock().TryLock(t.Context())
					require.NoError(t, err)
					w.RequireSoleHolder(hold, 1)
				}), 2500*time.Millisecond)
			})
		}
	}
	virtually(t, "OneReplicaIsDemanded", func(t *testing.T) {
		w := newWatched(t, 2)
		w.Client = w.open(synced(config.SyncedSlavesAtLeast(1)))
		clients["Busy"](w)
		w.nameAfter(time.Second)
		fixture.After(t, 2*time.Second, func() { w.servers.Promote(t, w.next) })
		w.RequireSoleHolder(w.Take(w.Lock()), 1)
	})
}

// requireLockAtReturnedReplica restarts the replica, promotes it after a time, and takes the lock.
func requireLockAtReturnedReplica(t *testing.T, w *watched, follows time.Duration) {
	t.Helper()
	w.next.Restart(t)
	w.servers.Promote(t, w.old) // so that the replica follows again
	w.change(func() { w.down[w.next] = false })
	time.Sleep(follows)
	w.promote()
	w.nameAfter(time.Second)
	require.Equal(t, "1", w.Count(w.Take(w.Lock()).Owner()), "at the new master")
}

// The replica comes back and is promoted before the client's next scan.
func TestReplicaThatCameAndWentUnseenIsAskedFor(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]func(w *watched){
		"NoCallYet": func(*watched) {},
		"Holds":     func(w *watched) { w.Take(rlock.New(w.Client, "held")) },
		"Released":  func(w *watched) { w.Release(w.Take(w.Lock())) },
	} {
		virtually(t, name, func(t *testing.T) {
			w := newWatched(t, 1)
			w.next.Kill(w)
			w.change(func() { w.down[w.next] = true })
			w.Client = w.open(func(c *config.Config) { c.ScanInterval = time.Minute })
			call(w)
			requireLockAtReturnedReplica(t, w, 3*time.Second)
		})
	}
}

// The replica is marked just after a count of zero, and is back before the next scan.
func TestCountOfZeroEndsSoonWhileAReplicaIsExpected(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		w.Client = w.open(func(c *config.Config) { c.ScanInterval = 3 * time.Second })
		w.next.Kill(w)
		w.Take(rlock.New(w.Client, "held"))
		w.change(func() { w.down[w.next] = true })
		time.Sleep(3500 * time.Millisecond)
		requireLockAtReturnedReplica(t, w, time.Second)
	})
}

func TestRareCallsDoNotWaitForTheSentinelOfADeadHost(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		w.next.Kill(w)
		w.change(func() { w.down[w.next], w.sentinels[0].firewalled = true, true })
		client := w.open()
		for i := range 3 {
			time.Sleep(3 * time.Second)
			require.Less(t, took(func() { w.Take(rlock.New(client, fmt.Sprint("order:", i))) }), 50*time.Millisecond)
		}
	})
}

// A sentinel that fails over is enough, and so is a replica that says that it is a master.
func TestEitherWitnessOfAFailoverKeepsALockFromTheOldMaster(t *testing.T) {
	t.Parallel()
	for name, hide := range map[string]func(w *watched){
		"TheReplicaIsSilent":  func(w *watched) { w.next.Freeze(w); fixture.After(w, 3*time.Second, func() { w.next.Thaw(w) }) },
		"TheSentinelIsSilent": func(w *watched) { w.change(func() { w.sentinels[2].unreachable = true }) },
	} {
		virtually(t, name, func(t *testing.T) {
			w := newWatched(t, 2)
			w.Release(w.Take(w.Lock()))
			w.promote()
			time.Sleep(time.Millisecond)
			hide(w)
			w.nameAfter(4 * time.Second)
			w.RequireSoleHolder(w.Take(w.Lock()), 1)
		})
	}
}

func TestNothingIsLostInAPlannedFailover(t *testing.T) {
	t.Parallel()
	for replicas := 1; replicas <= 2; replicas++ {
		virtually(t, fmt.Sprint("Releases", replicas), func(t *testing.T) {
			w := newWatched(t, replicas)
			permits := semaphore.NewExpirable(w.Client, "exports")
			_, err := permits.TrySetPermits(t.Context(), 1)
			require.NoError(t, err)
			lock, permit, travels := w.Take(w.Lock()), w.Take(permits), rlock.New(w.Client, "travels")
			ticket, err := w.Take(travels).Detach(t.Context(), time.Hour)
			require.NoError(t, err)
			w.promote()
			w.nameAfter(time.Second)
			w.Release(lock, permit)
			require.NoError(t, travels.Release(t.Context(), ticket))
			time.Sleep(3 * time.Second)
			fixture.IsFree(t, w.Lock(), permits, travels)
		})
		virtually(t, fmt.Sprint("Counts", replicas), func(t *testing.T) {
			w := newWatched(t, replicas)
			latch := countdown.New(w.Client, "latch")
			_, err := latch.TrySetCount(t.Context(), 100)
			require.NoError(t, err)
			w.promote()
			w.nameAfter(time.Second)
			for range 10 {
				require.NoError(t, latch.CountDown(t.Context()))
			}
			require.Equal(t, "90", w.next.Do(t, "GET", "latch").Text())
		})
		virtually(t, fmt.Sprint("Ticket", replicas), func(t *testing.T) {
			w := newWatched(t, replicas)
			hold := w.Take(w.Lock())
			w.promote()
			w.nameAfter(time.Second)
			ticket, err := hold.Detach(t.Context(), time.Hour)
			require.NoError(t, err)
			hold, err = rlock.New(w.open(), fixture.LockName).Resume(t.Context(), ticket)
			require.NoError(t, err)
			w.RequireSoleHolder(hold, 1)
		})
	}
}

// The ticket is made at the new master, and its user still knows the old one.
func TestReplacedMasterIsNotBelievedThatATicketIsSpent(t *testing.T) {
	t.Parallel()
	uses := map[string]func(ctx context.Context, l redlatch.TicketLocker, ticket string) error{
		"Resume": func(ctx context.Context, l redlatch.TicketLocker, ticket string) error {
			_, err := l.Resume(ctx, ticket)
			return err
		},
		"Release": func(ctx context.Context, l redlatch.TicketLocker, ticket string) error { return l.Release(ctx, ticket) },
		"Extend": func(ctx context.Context, l redlatch.TicketLocker, ticket string) error {
			return l.ExtendTicket(ctx, ticket, time.Hour)
		},
	}
	for name, kind := range lockAndPermit {
		for call, use := range uses {
			virtually(t, name+call, func(t *testing.T) {
				w := newWatched(t, 1)
				w.promote()
				w.nameAfter(0)
				time.Sleep(time.Millisecond)
				ticket, err := w.Take(kind(w.open())).Detach(t.Context(), time.Minute)
				require.NoError(t, err)
				require.NoError(t, use(t.Context(), kind(w.Client), ticket))
			})
		}
	}
}

var lockAndPermit = map[string]func(c *redlatch.Client) redlatch.TicketLocker{
	"Lock": func(c *redlatch.Client) redlatch.TicketLocker { return rlock.New(c, fixture.LockName) },
	"Permit": func(c *redlatch.Client) redlatch.TicketLocker {
		return semaphore.NewExpirable(c, "exports", semaphore.Total(1))
	},
}

// The renewal reaches only the old master, and the short lease ends at the new one before anybody
// names that. A much shorter lease would be renewed at once, and so race with the promotion.
func TestShortLeaseIsNotLengthenedByTheOldMasterAlone(t *testing.T) {
	t.Parallel()
	const short = 6 * time.Second
	for name, kind := range lockAndPermit {
		virtually(t, name, func(t *testing.T) {
			w := newWatched(t, 1)
			hold := w.Take(kind(w.Client))
			require.NoError(t, hold.Extend(t.Context(), short))
			time.Sleep(2 * short)
			require.NoError(t, hold.Err(), "with a healthy replica it is renewed")
			require.NoError(t, hold.Extend(t.Context(), short))
			w.promote()
			w.nameAfter(2 * short)
			time.Sleep(short)
			require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
		})
	}
}

// If the reply is lost, the settling finds that the request has run, but only at the old master.
func TestNoRequestLengthensAShortLeaseAtTheOldMasterAlone(t *testing.T) {
	t.Parallel()
	const short = 3 * time.Second
	for name, lengthen := range map[string]func(ctx context.Context, w *watched, outer, inner *redlatch.Hold){
		"Extend":  func(ctx context.Context, _ *watched, outer, _ *redlatch.Hold) { _ = outer.Extend(ctx, time.Hour) },
		"Entry":   func(_ context.Context, w *watched, outer, _ *redlatch.Hold) { _, _ = w.Lock().TryLock(outer.Context()) },
		"Release": func(ctx context.Context, _ *watched, _, inner *redlatch.Hold) { _ = inner.Unlock(ctx) },
	} {
		for reply, fate := range map[string]redistest.Action{"Answered": redistest.Pass(), "ReplyIsLost": redistest.LoseReply()} {
			virtually(t, name+reply, func(t *testing.T) {
				w := newWatched(t, 2)
				relay := redistest.NewRelay(t, w.old)
				w.Client = w.open(behind(w.old, relay))
				w.Release(w.Take(w.Lock())) // the server knows the scripts
				outer := w.Take(w.Lock(), redlatch.WithLease(short))
				inner := w.TakeAs(outer.Context(), w.Lock(), redlatch.WithLease(short))
				time.Sleep(short / 3)
				w.promote()
				w.nameAfter(2 * short)
				relay.Next(redistest.SendsScript(), fate)
				done := make(chan struct{})
				go func() {
					defer close(done)
					lengthen(t.Context(), w, outer, inner)
				}()
				time.Sleep(2 * short / 3)
				require.ErrorIs(t, outer.Err(), redlatch.ErrLost)
				<-done
			})
		}
	}
}

func TestLossIsNoticedByARenewalThatNoReplicaHas(t *testing.T) {
	t.Parallel()
	for name, kind := range lockAndPermit {
		virtually(t, name, func(t *testing.T) {
			const lease = 12 * time.Second
			w := newWatched(t, 1)
			hold := w.Take(kind(w.Client))
			require.NoError(t, hold.Extend(t.Context(), lease))
			w.old.Do(t, "FLUSHALL")
			w.next.Freeze(w)
			defer w.next.Thaw(w)
			require.Less(t, took(func() { <-hold.Lost() }), lease/2)
		})
	}
}

func TestDoubtAboutASpentTicketEndsWithTheContext(t *testing.T) {
	t.Parallel()
	for name, kind := range lockAndPermit {
		virtually(t, name, func(t *testing.T) {
			w := newWatched(t, 1)
			l := kind(w.Client)
			ticket, err := w.Take(l).Detach(t.Context(), time.Minute)
			require.NoError(t, err)
			require.NoError(t, l.Release(t.Context(), ticket))
			require.ErrorIs(t, l.Release(t.Context(), ticket), redlatch.ErrTicketSpent)
			w.next.Freeze(w)
			defer w.next.Thaw(w)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
			defer cancel()
			require.ErrorIs(t, l.Release(ctx, ticket), context.DeadlineExceeded)
		})
	}
}

func TestFailedUpdateOfALeaseKeepsTheNoteOfTheOtherPermits(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		seats := semaphore.NewExpirable(w.Client, "seats", semaphore.Total(2))
		ids := semaphore.IDs(w.Take(seats.Permits(2), redlatch.WithNote("row 7"), redlatch.WithLease(time.Minute)))
		require.NoError(t, seats.ReleaseIDs(t.Context(), ids[1]))
		require.ErrorIs(t, seats.UpdateLease(t.Context(), ids[1], time.Minute), redlatch.ErrNotHeld)
		held, err := seats.Held(t.Context())
		require.NoError(t, err)
		require.Equal(t, "row 7", held[0].Note)
	})
}

// The release of an inner hold sets the lease anew, and only the old master has got it.
func TestFixedLeaseIsTrustedNoLongerThanTheNewMasterHasIt(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		outer := w.Take(w.Lock(), redlatch.WithLease(time.Minute))
		inner := w.TakeAs(outer.Context(), w.Lock(), redlatch.WithLease(time.Minute))
		time.Sleep(30 * time.Second)
		w.promote()
		w.nameAfter(time.Second)
		w.Release(inner)
		time.Sleep(3 * time.Second)
		require.NoError(t, outer.Err())
		w.RequireTrustWithinTTL(outer)
	})
}

func TestLocksGoOnWithoutAReplicaThatIsKnownToBeGone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		leave         func(w *watched)
		after, within time.Duration
	}{
		"Stopped":  {func(w *watched) { w.next.Kill(w) }, 0, 1100 * time.Millisecond},
		"Frozen":   {func(w *watched) { w.next.Freeze(w) }, time.Second, 3 * time.Second},
		"TakenOut": {func(w *watched) { w.next.Do(w, "REPLICAOF", "NO", "ONE") }, 6 * time.Second, 8 * time.Second},
	} {
		virtually(t, name, func(t *testing.T) {
			w := newWatched(t, 1)
			w.Release(w.Take(w.Lock()))
			c.leave(w)
			first := took(func() { w.Release(w.Take(w.Lock())) })
			require.GreaterOrEqual(t, first, c.after)
			require.Less(t, first, c.within)
			for range 10 {
				time.Sleep(700 * time.Millisecond)
				require.Less(t, took(func() { w.Release(w.Take(w.Lock())) }), 1100*time.Millisecond)
			}
		})
	}
}

// The other two sentinels may have promoted the replica, on their side.
func TestMinorityOfTheSentinelsExcusesNoReplica(t *testing.T) {
	t.Parallel()
	for replicas := 1; replicas <= 2; replicas++ {
		virtually(t, fmt.Sprint("Replicas", replicas), func(t *testing.T) {
			w := newWatched(t, replicas)
			w.Release(w.Take(w.Lock()))
			w.next.Freeze(t)
			w.change(func() { w.down[w.next], w.sentinels[1].unreachable, w.sentinels[2].unreachable = true, true, true })
			_, err := w.Lock().Lock(t.Context())
			require.ErrorIs(t, err, redlatch.ErrNotReplicated)
			require.NotErrorIs(t, err, redlatch.ErrUnavailable)
			w.RequireNothingLeft()

			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(3*time.Second, cancel)
			require.Less(t, took(func() { _, err = w.Lock().Lock(ctx) }), 3100*time.Millisecond)
			require.ErrorIs(t, err, context.Canceled)
		})
	}
}

// A replica that was stopped comes back, and is promoted before this client has used it.
func TestReplicaThatWasExcusedIsAskedAboutAgain(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		w.next.Kill(t)
		w.Take(rlock.New(w.Client, "held")) // the check of a release would see the replica again
		requireLockAtReturnedReplica(t, w, 2*time.Second)
	})
}

func TestHealthyReplicasAreNotAskedAbout(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 2)
		w.Release(w.Take(w.Lock()))
		for _, n := range w.servers.Nodes() {
			n.ResetStats(t)
		}
		for range 20 {
			w.Release(w.Take(w.Lock()))
		}
		for _, n := range w.servers.Nodes() {
			require.LessOrEqual(t, n.CommandStats(t)["info"], int64(1), "the test's own")
		}
	})
}

// Nobody says that the replica is down.
func TestSilentReplicaOfReplicatedServersCountsAsStopped(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newReplicated(t, 1)
		p.Release(p.Take(p.Lock()))
		p.freezeReplicas(1)
		_, err := p.Lock().TryLock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrNotReplicated)
		require.InDelta(t, 8, took(func() { p.Release(p.Take(p.Lock())) }).Seconds(), 2)
	})
}

func TestSingleAttemptFindsAMasterThatItsClientDoesNotKnowYet(t *testing.T) {
	t.Parallel()
	for name, replace := range map[string]func(w *watched){
		"Demoted": func(w *watched) { w.servers.Promote(w, w.next) },
		"Stopped": func(w *watched) { w.old.Kill(w) },
	} {
		virtually(t, name, func(t *testing.T) {
			w := newWatched(t, 1)
			w.Client = w.open(func(c *config.Config) { c.ScanInterval = time.Hour })
			w.promote()
			replace(w)
			w.nameAfter(0)
			time.Sleep(10 * time.Millisecond)
			hold, err := w.Lock().TryLock(t.Context())
			require.NoError(t, err)
			w.RequireSoleHolder(hold, 1)
		})
	}
}

// singleAttempts prepare a call for each way in which a request in doubt is settled.
func singleAttempts() map[string]func(w *watched, c *redlatch.Client) (try func() error) {
	all := map[string]func(*watched, *redlatch.Client) func() error{
		"Semaphore": func(w *watched, c *redlatch.Client) func() error {
			_, err := semaphore.New(w.Client, "exports").TrySetPermits(w.Context(), 1)
			require.NoError(w, err)
			return func() error { return semaphore.New(c, "exports").TryAcquire(w.Context(), 1) }
		},
	}
	for name, kind := range lockAndPermit {
		all[name] = func(w *watched, c *redlatch.Client) func() error {
			return func() error { _, err := kind(c).TryLock(w.Context()); return err }
		}
	}
	return all
}

// The request breaks with its connection, and is settled before the sentinels have answered. The
// first try for that goes to the old master, which can fail in any way, or go on as before.
func TestSingleAttemptInDoubtFindsAMasterThatItsClientDoesNotKnowYet(t *testing.T) {
	t.Parallel()
	meetsScripts := func(action redistest.Action) func(*redistest.Relay) {
		return func(relay *redistest.Relay) {
			relay.OnRequest(func(cmd []string) redistest.Action {
				if redistest.SendsScript()(cmd) {
					return action
				}
				return redistest.Pass()
			})
			relay.Cut()
		}
	}
	for name, prepare := range singleAttempts() {
		for how, leave := range map[string]func(*redistest.Relay){
			"Stopped": (*redistest.Relay).Down,
			"GoesOn":  func(relay *redistest.Relay) { relay.Cut() },
			"Breaks":  meetsScripts(redistest.CutRequest()),
			"Demoted": meetsScripts(redistest.AnswerError("READONLY You can't write against a read only replica.")),
		} {
			// The check of the replicas can notice the failover first.
			for checked, check := range map[string]config.SyncedSlaves{"Any": config.SyncedSlavesAny, "Off": config.SyncedSlavesOff} {
				virtually(t, name+"/"+how+"/"+checked, func(t *testing.T) {
					w := newWatched(t, 1)
					relay := redistest.NewRelay(t, w.old)
					try := prepare(w, w.open(behind(w.old, relay), synced(check), func(c *config.Config) { c.ScanInterval = time.Hour }))
					relay.Next(redistest.SendsScript(), redistest.SwallowRequest())
					fixture.After(t, 10*time.Millisecond, func() {
						w.promote()
						w.nameAfter(0)
						leave(relay)
					})
					w.change(func() { w.delay = 100 * time.Millisecond })
					require.NoError(t, try())
				})
			}
		}
	}
}

// The master stays, and the second try to settle the request works.
func TestCallWhoseDoubtIsSettledDoesNotWaitForSlowSentinels(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		relay := redistest.NewRelay(t, w.old)
		lock := rlock.New(w.open(behind(w.old, relay)), fixture.LockName)
		w.Release(w.Take(lock))
		time.Sleep(time.Second)
		w.change(func() { w.delay = 2 * time.Second })
		for range 2 {
			relay.Next(redistest.SendsScript(), redistest.CutRequest())
		}
		require.Less(t, took(func() { w.Release(w.Take(lock)) }), 500*time.Millisecond)
		w.change(func() { w.delay = 0 })
		time.Sleep(5 * time.Second) // the slow answers end
	})
}

// A master that has become a replica can have forgotten its scripts, too.
func TestCallGoesOnWhenADemotedMasterDoesNotKnowItsScript(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.NewReplicated(t)
		r.Relay.Next(redistest.SendsScript(), redistest.AnswerError("NOSCRIPT No matching script. Please use EVAL."))
		r.Relay.Next(redistest.Sends("WAIT"), redistest.AnswerError("ERR WAIT cannot be used with replica instances."))
		r.RequireSoleHolder(r.Take(r.Lock()), 1)
	})
}

// The old master is paused, and is stopped when the sentinels name the new one.
func TestClientOpensWhileItsMasterIsReplaced(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		paused := redistest.NewRelay(t, w.old)
		paused.Next(redistest.SendsScript(), redistest.SwallowRequest())
		w.promote()
		w.nameAfter(500 * time.Millisecond)
		time.AfterFunc(700*time.Millisecond, paused.Down)
		w.Client = w.open(behind(w.old, paused))
		w.RequireSoleHolder(w.Take(w.Lock()), 1)
	})
}

// In a coordinated failover the master steps down first.
func TestClientOpensWhileTheSentinelsNameAReplica(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		w.servers.Promote(t, w.next)
		w.Server = w.next.Server
		w.nameAfter(time.Second)
		w.Client = w.open()
		w.RequireSoleHolder(w.Take(w.Lock()), 1)
	})
}

// In a coordinated failover the sentinels also close the connections of the master's clients.
func TestClientOpensThoughAConnectionIsClosedOnce(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"HELLO", "INFO", "EVALSHA"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				w := newWatched(t, 1)
				relay := redistest.NewRelay(t, w.old)
				cut := relay.Next(redistest.Sends(command), redistest.CutRequest())
				w.Client = w.open(behind(w.old, relay))
				cut.AwaitRequest(t)
				w.RequireSoleHolder(w.Take(w.Lock()), 1)
			})
		})
	}
}

// The first request hangs with the old master, and the second one is queued behind it.
func TestQueuedAcquisitionGoesToTheNewMasterAtOnce(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		w.Client = w.open(func(c *config.Config) { c.Timeout, c.ScanInterval = 10*time.Second, 100*time.Millisecond })
		w.Release(w.Take(w.Lock()))
		w.old.Freeze(t)
		defer w.old.Thaw(t)
		first := w.Start(rlock.New(w.Client, "first"))
		time.Sleep(10 * time.Millisecond)
		w.promote()
		w.nameAfter(500 * time.Millisecond)
		require.Less(t, took(func() { w.RequireSoleHolder(w.Take(w.Lock()), 1) }), 2*time.Second)
		first.Succeeds()
	})
}

// The reply NOSCRIPT arrives after the client has found the new master.
func TestUnknownScriptIsNotRepeatedAtAFormerMaster(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newTapped(t, "Sentinel")
		p.open(func(c *config.Config) { c.Timeout, c.ScanInterval = 10*time.Second, 100*time.Millisecond })
		p.Server.Do(t, "SCRIPT", "FLUSH")
		late := make(chan struct{})
		first := p.Relay.Next(redistest.Sends("EVALSHA", fixture.LockName), redistest.HoldReply(late))
		second := p.Relay.Next(redistest.Sends("EVAL", fixture.LockName), redistest.Pass())
		call := p.Start(p.Lock())
		first.AwaitReply(t)
		time.Sleep(10 * time.Millisecond) // the replica acknowledges the batch
		p.sentinels.promote()
		p.sentinels.nameAfter(0)
		time.Sleep(time.Second)
		close(late)
		p.Release(call.Succeeds())
		select {
		case <-second.Requested():
			t.Fatal("the former master got the script")
		default:
		}
	})
}

func TestSingleAttemptWaitsForAShortMove(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		d := newCluster(t)
		slot, to := d.cluster.Slot(fixture.LockName), d.elsewhere()
		d.cluster.BeginMove(t, slot, to)
		fixture.After(t, 2*time.Second, func() { d.cluster.EndMove(t, slot, to) })
		hold, err := d.Lock().TryLock(t.Context())
		require.NoError(t, err)
		d.Release(hold)
	})
}

// The server refuses each try, and a single one lasts longer than the lease.
func TestHoldIsRenewedWhileItsDetachWaitsForAMove(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		d := newCluster(t, fixture.Watchdog(2*time.Second))
		hold := d.Take(d.Lock())
		slot, to := d.cluster.Slot(fixture.LockName), d.elsewhere()
		d.cluster.BeginMove(t, slot, to)
		fixture.After(t, 12*time.Second, func() { d.cluster.MoveKeys(t, slot, to); d.cluster.EndMove(t, slot, to) })
		_, err := hold.Detach(t.Context(), time.Minute)
		require.NoError(t, err)
	})
}

// A replica that has missed an extension has a shorter lease than the holder believes.
func TestFixedLeaseIsCutToAShorterOneAtTheNewMaster(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		hold := w.Take(w.Lock(), redlatch.WithLease(time.Minute))
		w.promote()
		w.next.Do(t, "PEXPIRE", w.Lock().Name(), "30000")
		w.nameAfter(time.Second)
		time.Sleep(4 * time.Second)
		require.NoError(t, hold.Err())
		w.RequireTrustWithinTTL(hold)
	})
}
