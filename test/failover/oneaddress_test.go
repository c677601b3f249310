package failover_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// fronted is a master and its replicas behind one address, which keeps open connections when it
// moves. Fixture.Server is the newest master.
type fronted struct {
	*fixture.Fixture
	servers  *redistest.Replicated
	front    *redistest.Relay
	describe func(string) config.Servers
	dials    atomic.Int32
}

const allModes = "Single Primary Replicated"

// firstAge is how long the servers have run when a test begins. A replica that is promoted at once
// looks restarted if it hides its origin.
const firstAge = 3 * time.Second

// behindOneAddress runs a test on the virtual clock in each of the modes. No client is open yet.
func behindOneAddress(t *testing.T, modes string, replicas int, test func(f *fronted)) {
	t.Helper()
	describers := map[string]func(string) config.Servers{
		"Single": config.Single, "Primary": config.Primary,
		"Replicated": func(address string) config.Servers { return config.Replicated(address) },
	}
	for mode := range strings.FieldsSeq(modes) {
		virtually(t, fmt.Sprint(mode, replicas), func(t *testing.T) {
			f := &fronted{servers: redistest.StartReplicated(t, replicas), describe: describers[mode]}
			f.Fixture = &fixture.Fixture{T: t, Server: f.servers.Master().Server}
			f.front = redistest.NewRelay(t, f.Server)
			f.answerINFO(func([]string) redistest.Action { return redistest.Pass() })
			time.Sleep(firstAge)
			test(f)
		})
	}
}

// answerINFO also counts the connections.
func (f *fronted) answerINFO(answer func(cmd []string) redistest.Action) {
	f.front.OnRequest(func(cmd []string) redistest.Action {
		switch cmd[0] {
		case "HELLO":
			f.dials.Add(1)
		case "INFO":
			return answer(cmd)
		}
		return redistest.Pass()
	})
}

// open makes the fixture's client, whose waiters depend on messages.
func (f *fronted) open(opts ...redlatch.Option) {
	f.Client = fixture.Client(f, config.Config{Servers: f.describe(f.front.URL()), FallbackPoll: time.Hour}, nil, opts...)
	time.Sleep(10 * time.Millisecond)
}

// promote leaves the old master and its other replicas as they are. The address follows after lag.
func (f *fronted) promote(lag time.Duration) *redistest.Node {
	next := f.servers.Replicas()[0]
	next.Do(f, "REPLICAOF", "NO", "ONE")
	f.Server = next.Server
	time.AfterFunc(lag, func() { f.front.LeadTo(next.Addr()) })
	return next
}

// locksWithin takes and releases the lock at the newest master.
func (f *fronted) locksWithin(limit time.Duration) {
	f.Helper()
	began := time.Now()
	hold, err := f.Lock().Lock(f.Context())
	require.NoError(f, err)
	require.Less(f, time.Since(began), limit)
	require.Equal(f, "1", f.Count(hold.Owner()), "at the newest master")
	f.Release(hold)
}

// isWoken has the client wait for a holder at the newest master, which needs all its connections.
func (f *fronted) isWoken() {
	f.Helper()
	theirs := f.Take(rlock.New(fixture.Open(f, f.Server.URL()), fixture.LockName))
	waiter := f.Start(f.Lock())
	f.AwaitListener()
	f.Release(theirs)
	f.Release(waiter.Succeeds())
}

func (f *fronted) requireNoNewConnections() {
	f.Helper()
	f.locksWithin(time.Second)
	time.Sleep(time.Second)
	before := f.dials.Load()
	for range 10 {
		f.locksWithin(50 * time.Millisecond)
		time.Sleep(6 * time.Second)
	}
	if f.describe(f.front.URL()).Mode() != config.ModeSingle || len(f.servers.Nodes()) > 1 {
		before += 2 // the address is checked once a minute, and this takes a little longer
	}
	require.LessOrEqual(f, f.dials.Load(), before)
}

func refusesINFO([]string) redistest.Action {
	return redistest.AnswerError("ERR unknown command 'INFO'")
}

func onlyINFOReplication(cmd []string) redistest.Action {
	if slices.Contains(cmd, "replication") {
		return redistest.Pass()
	}
	return redistest.AnswerError("NOPERM this user has no permissions to run the 'info' command")
}

func TestOneAddress_DemotedMasterIsLeftEachTime(t *testing.T) {
	t.Parallel()
	test := func(f *fronted) {
		f.open()
		held := f.Take(rlock.New(f.Client, "held"))
		for range 3 {
			time.Sleep(20 * time.Second)
			f.servers.Promote(f, f.promote(2*time.Second))
			f.locksWithin(3 * time.Second)
			f.isWoken()
		}
		f.requireNoNewConnections()
		f.Release(held)
	}
	behindOneAddress(t, allModes, 1, test)
	behindOneAddress(t, allModes, 1, func(f *fronted) { f.answerINFO(onlyINFOReplication); test(f) })
	behindOneAddress(t, "Single Primary", 1, func(f *fronted) { f.answerINFO(refusesINFO); test(f) })
}

func TestOneAddress_SingleAttemptFindsTheNewMaster(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 1, func(f *fronted) {
		f.open()
		f.servers.Promote(f, f.promote(0))
		hold, err := f.Lock().TryLock(f.Context())
		require.NoError(f, err)
		f.RequireSoleHolder(hold, 1)
	})
}

func TestOneAddress_NothingCountsAtAnOldMasterThatGoesOn(t *testing.T) {
	t.Parallel()
	for replicas := 1; replicas <= 2; replicas++ {
		behindOneAddress(t, allModes, replicas, func(f *fronted) {
			f.open()
			held := f.Take(rlock.New(f.Client, "held"))
			for range 3 {
				released := f.Take(rlock.New(f.Client, "released"))
				next := f.promote(4 * time.Second)
				f.Release(released)
				f.locksWithin(5 * time.Second)
				time.Sleep(time.Second)
				require.Zero(f, next.Do(f, "EXISTS", "released").Int())
				f.servers.Promote(f, next)
				time.Sleep(10 * time.Second)
			}
			f.Release(held)
		})
	}
}

func TestOneAddress_IdleClientKnowsOfAReplicaThatCameAndWasPromoted(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 0, func(f *fronted) {
		f.open()
		next := redistest.Start(f)
		follow(f.T, next, f.Server)
		time.Sleep(10 * time.Second)
		next.Do(f, "REPLICAOF", "NO", "ONE")
		f.Server = next
		f.front.LeadTo(next.Addr())
		f.locksWithin(2 * time.Second)
	})
}

func TestOneAddress_ThatMovesLateIsStillFollowed(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 1, func(f *fronted) {
		f.open()
		f.promote(time.Minute)
		time.Sleep(70 * time.Second)
		f.locksWithin(time.Second)
	})
}

func TestOneAddress_MissingReplicaPausesGrantsOnce(t *testing.T) {
	t.Parallel()
	for replicas := 1; replicas <= 2; replicas++ {
		behindOneAddress(t, allModes, replicas, func(f *fronted) {
			f.open()
			held, replica := f.Take(rlock.New(f.Client, "held")), f.servers.Replicas()[0]
			for range 3 {
				replica.Kill(f)
				_, err := f.Lock().TryLock(f.Context())
				require.ErrorIs(f, err, redlatch.ErrNotReplicated)
				replica.Restart(f)
				f.servers.Promote(f, f.servers.Master())
				f.locksWithin(time.Second)
			}
			replica.Kill(f)
			require.GreaterOrEqual(f, took(func() { f.locksWithin(7500 * time.Millisecond) }), 6*time.Second) // after one WAIT
			f.locksWithin(200 * time.Millisecond)
			f.open()
			f.locksWithin(200 * time.Millisecond)
			time.Sleep(6 * time.Minute)
			f.requireNoNewConnections()
			f.Release(held)
		})
	}
}

func TestOneAddress_DistantReplicaIsNotMissing(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 2, func(f *fronted) {
		f.open()
		for _, ms := range []int{300, 0, 300, 300, 0, 300} {
			f.servers.Replicas()[1].DelayAcks(time.Duration(ms) * time.Millisecond)
			hold, err := f.Lock().TryLock(f.Context())
			require.NoError(f, err)
			f.Release(hold)
			time.Sleep(time.Second)
		}
	})
}

func TestOneAddress_SilentReplicaOfTwoPausesGrantsOnce(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 2, func(f *fronted) {
		f.open()
		held, replica := f.Take(rlock.New(f.Client, "held")), f.servers.Replicas()[1]
		for range 3 {
			replica.Stop(f)
			require.GreaterOrEqual(f, took(func() { f.locksWithin(9 * time.Second) }), 6*time.Second)
			f.locksWithin(300 * time.Millisecond)
			replica.Cont(f)
			time.Sleep(10 * time.Second)
			f.locksWithin(50 * time.Millisecond)
		}
		f.Release(held)
	})
}

func TestOneAddress_LockOutlastsADeadMasterOnlyIfThatHadAReplica(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 1, func(f *fronted) {
		f.open()
		f.Server.Kill(f)
		f.promote(12 * time.Second)
		time.Sleep(100 * time.Millisecond)
		f.locksWithin(13 * time.Second)
	})
	behindOneAddress(t, "Single Primary", 0, func(f *fronted) {
		f.open()
		f.Server.Kill(f)
		require.Less(f, took(func() { require.ErrorIs(f, f.Start(f.Lock()).Fails(), redlatch.ErrUnavailable) }), 9*time.Second)
	})
}

func TestOneAddress_AllConnectionsReachOneOfTwoMasters(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 1, func(f *fronted) {
		old := f.Server
		next := f.promote(0)
		time.Sleep(time.Millisecond)
		f.front.LeadTo(next.Addr(), old.Addr())
		f.open()
		for range 3 {
			f.locksWithin(3 * time.Second)
			f.isWoken()
			f.front.Cut()
			time.Sleep(time.Second)
		}
		require.Zero(f, old.CommandStats(f)["evalsha"])
	})
}

func TestOneAddress_PredecessorIsTakenOnlyWhenTheAddressStaysThere(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 1, func(f *fronted) {
		old := f.Server
		f.promote(0)
		time.Sleep(time.Millisecond)
		f.open()
		f.front.LeadTo(old.Addr())
		f.front.Cut()
		time.Sleep(20 * time.Second)
		_, err := f.Lock().TryLock(f.Context())
		require.ErrorIs(f, err, redlatch.ErrUnavailable)
		require.ErrorContains(f, err, "former master")
		time.Sleep(12 * time.Second)
		f.Server = old
		f.locksWithin(time.Second)
	})
}

// The client refuses the former master for 30 s, while calls keep asking for a connection. That
// time ends as the checks decide, or when the address returns to the client's own master.
func TestOneAddress_RefusedMasterGetsFewConnections(t *testing.T) {
	t.Parallel()
	for name, returns := range map[string]bool{"AddressStays": false, "AddressReturns": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			behindOneAddress(t, "Primary", 1, func(f *fronted) {
				old := f.Server
				f.promote(0)
				time.Sleep(time.Millisecond)
				f.open()
				f.front.LeadTo(old.Addr())
				f.front.Cut()
				cut := time.Now()
				callUntil := func(d time.Duration) {
					for ; time.Since(cut) < d; time.Sleep(50 * time.Millisecond) {
						_, err := f.Lock().TryLock(f.Context())
						require.ErrorContains(f, err, "former master")
					}
				}
				callUntil(5 * time.Second)
				before := f.dials.Load()
				callUntil(15 * time.Second)
				require.Less(f, f.dials.Load()-before, int32(120), "connections in 10 s")

				if returns {
					f.front.LeadTo(f.Server.Addr())
					time.Sleep(time.Second / 2)
				} else {
					callUntil(29 * time.Second)
					f.Server = old
					time.Sleep(time.Until(cut.Add(31 * time.Second)))
				}
				f.locksWithin(100 * time.Millisecond)
			})
		})
	}
}

func TestOneAddress_ProxyWithoutASteadyIdentityIsOneServer(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 0, func(f *fronted) {
		shard, logs := 0, &fixture.LogBuffer{}
		f.answerINFO(func([]string) redistest.Action {
			shard++
			return redistest.AnswerText(fmt.Sprintf("run_id:%d\r\nrole:master\r\nmaster_replid:%[1]d\r\n", shard))
		})
		f.open(logs.Option())
		f.isWoken()
		f.requireNoNewConnections()
		require.Zero(f, logs.Count("a different server"))
		f.front.Cut()
		f.isWoken()
		f.requireNoNewConnections()
	})
}

func TestOneAddress_OpenWarnsOnlyOfAReplicaAtTheAddress(t *testing.T) {
	t.Parallel()
	warnings := func(f *fronted, words string) int {
		logs := &fixture.LogBuffer{}
		f.open(logs.Option())
		f.front.Cut()
		time.Sleep(time.Minute)
		return logs.Count(words)
	}
	behindOneAddress(t, "Single Primary", 1, func(f *fronted) {
		f.front.LeadTo(f.servers.Replicas()[0].Addr())
		require.Equal(f, 1, warnings(f, "the server is a replica"))
	})
	behindOneAddress(t, "Single", 0, func(f *fronted) { require.Zero(f, warnings(f, "replica")) })
	behindOneAddress(t, allModes, 1, func(f *fronted) { require.Zero(f, warnings(f, "replica")) })
}
