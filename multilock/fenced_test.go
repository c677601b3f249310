package multilock_test

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// tokenOf2096 is ahead of the clock, so a counter with this value goes up by one.
const tokenOf2096 = 4_000_000_000_000_000

func allFenced(c *redlatch.Client, names ...string) *multilock.Lock {
	var members []redlatch.Locker
	for _, name := range names {
		members = append(members, fencedlock.New(c, name))
	}
	return multilock.New(members...)
}

func counterKey(name string) string { return config.Prefixed(config.TokenPrefix, name) }

// heldLocks returns the keys of the locks on the server, without the counters, which stay.
func heldLocks(r *fixture.Fixture) []string {
	isCounter := func(key string) bool { return strings.HasPrefix(key, config.TokenPrefix) }
	return slices.DeleteFunc(fixture.Locks(r.Server.Snapshot(r).Keys()), isCounter)
}

// requireNewestTokens requires that the hold's tokens are the values of these locks' counters.
func requireNewestTokens(r *fixture.Fixture, hold *redlatch.Hold, names ...string) {
	r.Helper()
	want := make(map[string]int64)
	for _, name := range names {
		want[name] = r.Server.Do(r, "GET", counterKey(name)).Int()
	}
	require.Equal(r, want, hold.Tokens())
}

func TestFreeFencedMembersCostOneTripToTheMasterAndOneToTheReplica(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.NewReplicated(t)
		fixture.AwaitColocation(t, r.Client)
		r.Release(r.Take(allFenced(r.Client, "a", "b"))) // loads the scripts
		for _, names := range [][]string{items(2), items(3), items(100)} {
			for _, opts := range append(waits, []redlatch.AcquireOption{redlatch.WithLease(time.Hour)}) {
				time.Sleep(time.Second) // a caller in a loop leaves others a turn now and then
				s := count(r.Relay)
				hold := r.Take(allFenced(r.Client, names...), opts...)
				require.Equal(t, [2]int64{1, 1}, [2]int64{s.scripts.Load(), s.waits.Load()})
				requireNewestTokens(r, hold, names...)
				r.Release(hold)
				require.EqualValues(t, 2, s.scripts.Load())
				require.Empty(t, heldLocks(r))
			}
		}
	})
}

func TestEachFencedMemberBesidePlainOnesGetsItsOwnToken(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		client := fixture.Open(r, r.Relay.URL(), func(c *config.Config) {
			c.NameMapper = func(name string) string { return "{app}" + name }
			c.TokenIdleAfter = time.Hour
		})
		r.Server.Do(r, "SET", counterKey("{app}d"), strconv.Itoa(tokenOf2096))
		s, began := count(r.Relay), time.Now()
		hold := r.Take(multilock.New(
			fencedlock.New(client, "d"), rlock.New(client, "a"), rlock.New(client, "c"), fencedlock.New(client, "b"),
		))
		require.EqualValues(r, 1, s.scripts.Load())
		fromClock := r.Server.Do(r, "GET", counterKey("{app}b")).Int()
		require.Equal(r, map[string]int64{"b": fromClock, "d": tokenOf2096 + 1}, hold.Tokens())
		require.WithinDuration(r, began, time.UnixMicro(fromClock), time.Second)
		fixture.RequireLease(r, r.Server, counterKey("{app}b"), time.Hour)
		require.Equal(r, fromClock, r.TakeAs(hold.Context(), fencedlock.New(client, "b")).Token(), "a re-entry")
		require.Zero(r, r.Server.Do(r, "EXISTS", counterKey("{app}a"), counterKey("{app}c")).Int())
	})
}

func TestSingleAttemptNamesTheMemberWhoseCounterIsBroken(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		key := counterKey("c")
		for _, damage := range [][]string{{"SET", key, "many"}, {"SET", key, "9223372036854775807"}, {"RPUSH", key, "1"}} {
			r.Server.Do(r, damage...)
			_, err := allFenced(r.Client, "a", "c", "b").TryLock(r.Context())
			require.ErrorContains(r, err, "member 2: ")
			require.NotErrorIs(r, err, redlatch.ErrNotAcquired)
			require.Empty(r, heldLocks(r))
			r.Server.Do(r, "DEL", key)
		}
	})
}

func TestFencedMembersHaveTheNewestTokensAfterALostAnswer(t *testing.T) {
	t.Parallel()
	fixture.EachFaultOf(t, fixture.RecoverableFaults, acquiresAll, func(r *fixture.Fixture, _ fixture.Fault, late func()) {
		fixture.AwaitColocation(r, r.Client)
		time.AfterFunc(fixture.CommandTimeout()*3/2, late)
		hold := r.Take(allFenced(r.Client, "a", fixture.LockName))
		late()
		require.Equal(r, "1", r.Count(hold.Owner()))
		requireNewestTokens(r, hold, "a", fixture.LockName)
		r.Release(hold)
		require.Empty(r, heldLocks(r))
	})
}

func TestOnAClusterOnlyFencedMembersOfOneSlotShareARequest(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		cluster, s := redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithRelays()), []*sent{}
		for _, n := range cluster.Nodes() {
			s = append(s, count(n.Relay()))
		}
		client := fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil)
		singly := func(names ...string) (n int64) {
			hold := fixture.Take(t, allFenced(client, names...))
			require.Len(t, hold.Tokens(), len(names))
			fixture.Release(t, hold)
			for _, one := range s {
				n += one.scripts.Swap(0) - one.atOnce.Swap(0)
			}
			return n
		}
		require.GreaterOrEqual(t, singly("a", "b"), int64(4))
		singly("{bank}:a", "{bank}:b") // loads the scripts
		require.Zero(t, singly("{bank}:c", "{bank}:d", "bank"))
	})
}

// A transfer that polled its busy account would be overtaken by each debit that comes meanwhile.
func TestFencedMultiLockKeepsItsTurnAtABusyMember(t *testing.T) {
	t.Parallel()
	for _, where := range []string{"one client", "three clients"} {
		t.Run(where, func(t *testing.T) {
			virtually(t, func(r *fixture.Fixture) {
				transfers, debits := r.Client, r.Client
				if where == "three clients" {
					transfers, debits = fixture.Open(r, r.Relay.URL()), fixture.Open(r, r.Relay.URL())
				}
				fixture.AwaitColocation(r, transfers)
				holder := r.Take(fencedlock.New(r.Client, "a"))
				entered := make(chan string, 2)
				var calls sync.WaitGroup
				call := func(who string, lock redlatch.Locker) {
					calls.Go(func() {
						assert.NoError(r, redlatch.Run(r.Context(), lock, func(context.Context) error {
							entered <- who
							time.Sleep(10 * time.Millisecond)
							return nil
						}))
					})
					time.Sleep(40 * time.Millisecond)
				}
				call("transfer", allFenced(transfers, "a", "b"))
				call("debit", fencedlock.New(debits, "a"))
				r.Release(holder)
				calls.Wait()
				require.Equal(r, "transfer", <-entered)
			})
		})
	}
}
