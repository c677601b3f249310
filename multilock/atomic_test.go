package multilock_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

var acquiresAll, releasesAll = fixture.RunsScript("acquire_all"), fixture.RunsScript("release_all")

// sent counts the scripts that pass a relay, and the waits for replicas.
type sent struct{ scripts, atOnce, waits atomic.Int64 }

func count(relay *redistest.Relay) *sent {
	s := new(sent)
	relay.OnRequest(func(cmd []string) redistest.Action {
		if cmd[0] == "EVALSHA" {
			s.scripts.Add(1)
		}
		if cmd[0] == "WAIT" {
			s.waits.Add(1)
		}
		if acquiresAll(cmd) || releasesAll(cmd) {
			s.atOnce.Add(1)
		}
		return redistest.Pass()
	})
	return s
}

// virtually runs a test with a fixture on the virtual clock. Its Client may take any names at once.
func virtually(t *testing.T, test func(r *fixture.Fixture)) {
	t.Helper()
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		fixture.AwaitColocation(t, r.Client)
		test(r)
	})
}

func items(n int) (names []string) {
	for i := range n {
		names = append(names, "item:"+strconv.Itoa(i))
	}
	return names
}

func TestFreeMembersCostOneRequestEachWay(t *testing.T) {
	t.Parallel()
	for _, start := range []func(*testing.T, ...func(*config.Config)) *fixture.Fixture{fixture.New, fixture.NewReplicated} {
		fixture.Virtual(t, func(t *testing.T) {
			r := start(t)
			fixture.AwaitColocation(t, r.Client)
			for _, names := range [][]string{items(2), items(100)} {
				for _, opts := range append(waits, []redlatch.AcquireOption{redlatch.WithLease(time.Hour)}) {
					s := count(r.Relay)
					hold := r.Take(all(r.Client, names...), opts...)
					require.Equal(t, "1", r.Server.Do(t, "HGET", names[len(names)-1], hold.Owner().String()).Text())
					require.ElementsMatch(t, names, fixture.Locks(r.Server.Snapshot(t).Keys()))
					r.Release(hold)
					require.Equal(t, [2]int64{2, 2}, [2]int64{s.scripts.Load(), s.atOnce.Load()})
					r.RequireNothingLeft()
					time.Sleep(time.Second) // a caller in a loop leaves others a turn now and then
				}
			}
		})
	}
}

func TestNoteOfAnotherLockCostsFreeMembersNoRequest(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		r.Release(r.Take(r.Lock(), redlatch.WithNote("a job")))
		s := count(r.Relay)
		r.Release(r.Take(all(r.Client, items(5)...)))
		require.EqualValues(r, 2, s.scripts.Load())

		hold := r.Take(all(r.Client, items(5)...))
		inner, err := rlock.New(r.Client, items(1)[0]).Lock(hold.Context(), redlatch.WithNote("a member"))
		require.NoError(r, err)
		r.Release(inner)
		r.Release(hold)
		r.RequireNothingLeft()
	})
}

func TestOptionsApplyToEachMemberThatIsTakenAtOnce(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		lock := all(r.Client, "a", "b")
		hold := r.Take(lock, redlatch.WithLease(time.Hour))
		fixture.RequireLease(r, r.Server, "a", time.Hour)
		fixture.RequireLease(r, r.Server, "b", time.Hour)
		r.Release(hold)

		hold = r.Take(lock, redlatch.WithMaxHold(time.Minute))
		time.Sleep(time.Minute - time.Second)
		require.NoError(r, hold.Err())
		time.Sleep(time.Minute)
		require.ErrorIs(r, hold.Err(), redlatch.ErrLost)
		require.ErrorIs(r, hold.Unlock(r.Context()), redlatch.ErrLost)

		hold = r.Take(lock, redlatch.WithNote("pod 7"))
		view, err := rlock.New(r.Other, "b").Inspect(r.Context())
		require.NoError(r, err)
		require.Equal(r, "pod 7", view.Holders[0].Note)
		r.Release(hold)
		r.RequireNothingLeft()
	})
}

func TestOtherMembersAreTakenInTurn(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		a, b := rlock.New(r.Client, "a"), rlock.New(r.Client, "b")
		for name, lock := range map[string]*multilock.Lock{
			"one member":     multilock.New(a),
			"too many":       all(r.Client, items(101)...),
			"red":            multilock.NewRed(a, b),
			"another client": multilock.New(a, rlock.New(r.Other, "b")),
			"another kind":   multilock.New(a, fairlock.New(r.Client, "b")),
			"spin":           multilock.New(a, rlock.New(r.Client, "b", rlock.Spin(nil))),
			"a user's type":  multilock.New(a, &struct{ *redlatch.Handle }{b.Handle}),
			"with options":   multilock.New(a, redlatch.With(b, redlatch.WithLease(time.Hour))),
		} {
			s := count(r.Relay)
			r.Release(r.Take(lock))
			require.Zero(r, s.atOnce.Load(), name)
		}
	})
}

func TestMemberThatTheCallerHoldsIsEnteredAndStaysHeld(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		for _, ctxOf := range []func(*redlatch.Hold) context.Context{
			(*redlatch.Hold).Context,
			func(h *redlatch.Hold) context.Context { return redlatch.WithOwner(r.Context(), h.Owner()) },
		} {
			outer := r.Take(r.Lock())
			inner := r.TakeAs(ctxOf(outer), all(r.Client, "a", fixture.LockName))
			require.Equal(r, "2", r.Count(outer.Owner()))
			single, err := all(r.Client, "b", fixture.LockName).TryLock(ctxOf(outer))
			require.NoError(r, err)
			require.Equal(r, "3", r.Count(outer.Owner()))
			r.Release(single)
			r.Release(inner)
			r.RequireSoleHolder(outer, 1)
			r.Release(outer)
		}
		whole := r.Take(all(r.Client, "a", fixture.LockName))
		inner := r.TakeAs(whole.Context(), r.Lock())
		r.Release(whole)
		r.RequireSoleHolder(inner, 1)
		r.Release(inner)
		r.RequireNothingLeft()
	})
}

func TestOnAClusterOnlyMembersOfOneSlotShareARequest(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		cluster, s := redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithRelays()), []*sent{}
		for _, n := range cluster.Nodes() {
			s = append(s, count(n.Relay()))
		}
		client := fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil)
		atOnce := func(names ...string) (n int64) {
			fixture.Release(t, fixture.Take(t, all(client, names...)))
			for _, one := range s {
				n += one.atOnce.Swap(0)
			}
			return n
		}
		require.Zero(t, atOnce("a", "b"))
		require.GreaterOrEqual(t, atOnce("{bank}:a", "{bank}:b"), int64(2))
	})
}

// Envoy sends a script to the server of its first key. Its INFO has a run id, but no replication.
func TestAddressThatMayShareKeysOutGetsAScriptForEachMember(t *testing.T) {
	t.Parallel()
	for name, hook := range map[string]func([]string) redistest.Action{
		"NoReplicationID": func(cmd []string) redistest.Action {
			if cmd[0] == "INFO" {
				return redistest.AnswerText("# Server\r\nrun_id:" + strings.Repeat("a", 40) + "\r\n")
			}
			return redistest.Pass()
		},
		"NoHELLO": func(cmd []string) redistest.Action { // Envoy 1.35 and 1.36 pass the whole INFO on
			if cmd[0] == "HELLO" {
				return redistest.AnswerError("ERR unknown command 'HELLO', with args beginning with: ")
			}
			return redistest.Pass()
		},
		"LiteralKeys": redistest.ManagedProxy(true),
	} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(r *fixture.Fixture) {
				var atOnce atomic.Bool
				r.Relay.OnRequest(func(cmd []string) redistest.Action {
					atOnce.CompareAndSwap(false, acquiresAll(cmd) || releasesAll(cmd))
					return hook(cmd)
				})
				r.Server.Do(r, "SCRIPT", "FLUSH")
				client := fixture.Open(r, r.Relay.URL())
				r.Release(r.Take(all(client, "{bank}:a", "{bank}:b")))
				r.Release(r.Take(allFenced(client, "{bank}:c", "{bank}:d")))
				require.False(r, atOnce.Load())
			})
		})
	}
}

func TestServerThatRefusesTheScriptsStillGrantsAndReleases(t *testing.T) {
	t.Parallel()
	for _, refusal := range []string{"CROSSSLOT Keys in request don't hash to the same slot", "ERR this script is not on the list"} {
		for way, fits := range map[string]func([]string) bool{"Acquire": acquiresAll, "Release": releasesAll} {
			t.Run(way+refusal[:3], func(t *testing.T) {
				virtually(t, func(r *fixture.Fixture) {
					r.Relay.Next(fits, redistest.AnswerError(refusal))
					r.Release(r.Take(all(r.Client, "a", "b"), redlatch.WithWait(0)))
					r.RequireNothingLeft()
				})
			})
		}
	}
}

func TestCallHoldsNothingInItsFirstPhase(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		busy := r.Take(rlock.New(r.Other, "b"))
		s, began := count(r.Relay), time.Now()
		call := fixture.Go(r, func() error {
			return redlatch.Run(r.Context(), all(r.Client, "a", "b"), func(context.Context) error { return nil })
		})
		for time.Since(began) < 100*time.Millisecond {
			require.Equal(r, []string{"b"}, r.Server.Snapshot(r).Keys())
		}
		require.Equal(r, 1, r.Client.Stats().Waiters)
		r.Release(busy)
		require.NoError(r, call.Ends())
		require.Equal(r, s.scripts.Load(), s.atOnce.Load())
		require.Zero(r, r.Client.Stats().Waiters)
	})
}

func TestFirstPhaseTakesAQuarterOfTheWaitAtMost(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		r.Take(rlock.New(r.Other, "a"))
		for wait, phase := range map[time.Duration]time.Duration{80 * time.Millisecond: 20 * time.Millisecond, time.Minute: 150 * time.Millisecond} {
			inTurn, began := r.Relay.Next(fixture.RunsScript("acquire"), redistest.Pass()), time.Now()
			call := fixture.Go(r, func() error {
				_, err := all(r.Client, "a", "b").Lock(r.Context(), redlatch.WithWait(wait))
				return err
			})
			inTurn.AwaitRequest(r)
			require.InDelta(r, phase*9/10, time.Since(began), float64(phase/10+time.Millisecond))
			time.Sleep(wait)
			require.ErrorIs(r, call.Ends(), redlatch.ErrNotAcquired)
		}
	})
}

func TestCallAfterAReleaseThatOthersHeardGoesThroughTheLine(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		lock := all(r.Client, "a", fixture.LockName)
		hold := r.Take(lock)
		java := r.Server.Dial(r) // it listens, and never comes
		_, err := java.Do("SUBSCRIBE", fixture.LockChannel)
		require.NoError(r, err)
		r.Release(hold)
		asked := r.Relay.Next(redistest.SendsScript(), redistest.Pass())
		r.Release(r.Take(lock))
		require.False(r, acquiresAll(asked.AwaitRequest(r)))
	})
}

func TestSingleAttemptSaysWhatIsWrongWithWhichMember(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		lock := all(r.Client, "c", "a", "b")
		busy := r.Take(rlock.New(r.Other, "c"))
		_, err := lock.TryLock(r.Context())
		require.ErrorIs(r, err, redlatch.ErrNotAcquired)
		require.ErrorContains(r, err, `member 1: `)
		r.Release(busy)

		r.Server.Do(r, "HSET", "b", "visits", "1")
		_, err = lock.TryLock(r.Context())
		require.ErrorIs(r, err, redlatch.ErrWrongType)
		require.ErrorContains(r, err, `member 3: `)
		require.Equal(r, []string{"b"}, r.Server.Snapshot(r).Keys())
	})
}

func TestAcquisitionAtOnceWhoseAnswerIsLostCountsOnce(t *testing.T) {
	t.Parallel()
	fixture.EachFaultOf(t, fixture.RecoverableFaults, acquiresAll, func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		fixture.AwaitColocation(r, r.Client)
		time.AfterFunc(fixture.CommandTimeout()*3/2, late)
		hold := r.Take(all(r.Client, "a", fixture.LockName))
		late()
		require.Equal(r, "1", r.Count(hold.Owner()))
		r.Release(hold)
		r.RequireNothingLeft()
	})
}

func TestCallerThatGivesUpLeavesNoMemberToALateRequest(t *testing.T) {
	t.Parallel()
	for name, hold := range map[string]func(<-chan struct{}) redistest.Action{"Reply": redistest.HoldReply, "Request": redistest.HoldRequest} {
		for _, lateBy := range []time.Duration{10 * time.Millisecond, 200 * time.Millisecond, 5 * time.Second} {
			t.Run(fmt.Sprint(name, lateBy), func(t *testing.T) {
				virtually(t, func(r *fixture.Fixture) {
					late := make(chan struct{})
					r.Relay.Next(acquiresAll, hold(late))
					ctx, cancel := context.WithTimeout(r.Context(), 20*time.Millisecond)
					defer cancel()
					began := time.Now()
					time.AfterFunc(20*time.Millisecond+lateBy, func() { close(late) })
					_, err := all(r.Client, "a", "b", "c").Lock(ctx)
					require.ErrorIs(r, err, context.DeadlineExceeded)
					require.Less(r, time.Since(began), 120*time.Millisecond)
					time.Sleep(lateBy + 5*time.Second) // much less than the lease
					require.Empty(r, fixture.Locks(r.Server.Snapshot(r).Keys()))
				})
			})
		}
	}
}

func TestReleaseAtOnceWhoseAnswerIsLostFreesAllMembers(t *testing.T) {
	t.Parallel()
	fixture.EachFaultOf(t, fixture.RecoverableFaults, releasesAll, func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		fixture.AwaitColocation(r, r.Client)
		hold := r.Take(all(r.Client, "a", "b"))
		err := hold.Unlock(r.Context())
		late()
		if err != nil {
			require.ErrorIs(r, err, redlatch.ErrUnavailable)
			r.Until(func() bool { return hold.Unlock(r.Context()) == nil })
		}
		require.Empty(r, fixture.Locks(r.Server.Snapshot(r).Keys()))
		require.ErrorIs(r, hold.Unlock(r.Context()), redlatch.ErrNotHeld)
	})
}

func TestReleaseAtOnceNamesALostMemberAndFreesTheRest(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		for i, name := range []string{"a", "b", "c"} {
			for words, damage := range map[string][]string{"no such holder": {"DEL", name}, "holds other data": {"SET", name, "data"}} {
				hold := r.Take(all(r.Client, "a", "b", "c"))
				r.Server.Do(r, damage...)
				err := hold.Unlock(r.Context())
				require.ErrorIs(r, err, redlatch.ErrLost)
				require.ErrorContains(r, err, words)
				require.ErrorContains(r, err, "member "+strconv.Itoa(i+1))
				require.Equal(r, 1, strings.Count(err.Error(), "member "))
				require.Equal(r, damage[0] == "SET", r.Server.Do(r, "DEL", name).Int() == 1)
				r.RequireNothingLeft()
			}
		}
	})
}

func TestMemberIsHandedToAWaiterOfTheSameClient(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		hold := r.Take(all(r.Client, "a", fixture.LockName))
		waiter := r.Queue(r.Lock())
		time.Sleep(2 * time.Millisecond) // it has had its refusal
		handOff := r.Relay.Next(fixture.RunsScript("hand_off"), redistest.Pass())
		r.Release(hold)
		handOff.AwaitRequest(r)
		r.Release(waiter.Succeeds())
	})
}

func TestEndOfTheClientEndsTheFirstPhase(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(context.Context, *redlatch.Client) error{
		"Close":    func(_ context.Context, c *redlatch.Client) error { return c.Close() },
		"Shutdown": func(ctx context.Context, c *redlatch.Client) error { return c.Shutdown(ctx) },
	} {
		for moment, hold := range map[string]bool{"InAPause": false, "BeforeAGrant": true} {
			t.Run(name+moment, func(t *testing.T) {
				virtually(t, func(r *fixture.Fixture) {
					late := make(chan struct{})
					if hold {
						r.Relay.Next(acquiresAll, redistest.HoldReply(late))
					} else {
						r.Take(rlock.New(r.Other, "b"))
					}
					call := fixture.Go(r, func() error { _, err := all(r.Client, "a", "b").Lock(r.Context()); return err })
					time.Sleep(20 * time.Millisecond)
					began := time.Now()
					time.AfterFunc(time.Millisecond, func() { close(late) })
					require.NoError(r, end(r.Context(), r.Client))
					require.ErrorIs(r, call.Ends(), redlatch.ErrClosed)
					require.Less(r, time.Since(began), 50*time.Millisecond)
					require.NotContains(r, r.Server.Snapshot(r).Keys(), "a")
				})
			})
		}
	}
}

func TestObserverSeesEachMemberThatIsTakenAtOnce(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		seen := make(fixture.Events, 100)
		client, busy := fixture.Observed(r, r.Relay.URL(), seen), r.Take(rlock.New(r.Other, "b"))
		fixture.AwaitColocation(r, client)
		lock := all(client, "a", "b")
		_, err := lock.TryLock(r.Context())
		require.Error(r, err)
		time.AfterFunc(20*time.Millisecond, func() { _ = busy.Unlock(r.Context()) })
		r.Release(r.Take(lock))
		require.NoError(r, client.Close())
		var got []string
		for len(seen) > 0 {
			e := <-seen
			got = append(got, e.Kind.String()+" "+e.Name)
			if e.Kind == redlatch.EventAcquired {
				require.Greater(r, e.Took, 20*time.Millisecond)
			}
		}
		require.Equal(r, []string{"not acquired b", "multi-lock a", "waiting b", "acquired a", "acquired b", "multi-lock a", "released a", "released b"}, got)
	})
}
