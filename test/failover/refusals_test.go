package failover_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

func eachCheck(t *testing.T, topologies []string, test func(p *tapped, command, words string)) {
	t.Helper()
	for _, topology := range topologies {
		for _, command := range []string{"WAIT", "INFO replication"} {
			for _, words := range []string{unknownWords, forbidden} {
				virtually(t, fmt.Sprintf("%s/%s/%.6s", topology, command, words), func(t *testing.T) {
					test(newTapped(t, topology), command, words)
				})
			}
		}
	}
}

// awaitRefusal locks until the client has needed a refused command. The replica list is cached.
func (p *tapped) awaitRefusal() {
	p.Helper()
	var err error
	for began := time.Now(); err == nil && time.Since(began) < 6*time.Second; time.Sleep(100 * time.Millisecond) {
		err = p.section(p.Lock())
	}
	require.ErrorIs(p, err, redlatch.ErrNotReplicated)
	require.ErrorContains(p, err, "the server refuses")
}

func TestOneRefusalFailsNoCallAndSkipsNoCheck(t *testing.T) {
	t.Parallel()
	eachCheck(t, thatWait, func(p *tapped, command, words string) {
		p.open()
		for range 3 {
			p.refuseOnce(command, 0, words)
			for range 12 {
				require.True(p, p.waitsForReplica())
				require.Empty(p, p.Client.Unchecked())
				time.Sleep(500 * time.Millisecond)
			}
		}
		require.Zero(p, p.logs.Count("level=WARN"), p.logs.String())
	})
}

func TestBriefRefusalLeavesTheVotesOn(t *testing.T) {
	t.Parallel()
	eachCheck(t, withVoters, func(p *tapped, command, words string) {
		hold := p.Take(rlock.New(p.open(fixture.Watchdog(6*time.Second)), "{"+fixture.LockName+"}held"))
		p.refuseAll(command, words)
		p.awaitRefusal()
		waiter := p.Start(p.Lock())
		time.Sleep(8 * time.Second)
		waiter.Waits()
		p.allow()
		require.LessOrEqual(p, took(func() { p.Release(waiter.Succeeds()) }), 1200*time.Millisecond)
		require.NoError(p, hold.Err())
		p.isolate()
		time.Sleep(9 * time.Second)
		require.ErrorIs(p, hold.Err(), redlatch.ErrLost)
	})
}

func TestLastingRefusalShowsUntilItEnds(t *testing.T) {
	t.Parallel()
	eachCheck(t, thatWait, func(p *tapped, command, words string) {
		hold := p.Take(rlock.New(p.open(fixture.Watchdog(time.Second)), "{"+fixture.LockName+"}held"))
		for round := 1; round <= 3; round++ {
			p.refuseAll(command, words)
			p.awaitRefusal()
			require.Empty(p, p.Client.Unchecked())
			require.InDelta(p, 10, took(func() { p.Release(p.Take(p.Lock())) }).Seconds(), 0.4)
			require.Equal(p, []string{p.Relay.Addr()}, p.Client.Unchecked())
			require.False(p, p.waitsForReplica())
			p.allow()
			time.Sleep(11 * time.Second)
			require.Empty(p, p.Client.Unchecked())
			require.True(p, p.waitsForReplica())
			require.Equal(p, round, p.logs.Count("which is used to check its replicas"))
			require.Equal(p, round, p.logs.Count("the server allows "+command[:4]+" again"))
		}
		p.Release(hold)
	})
}

func TestExtendedHoldsSurviveARefusalWhileTheVotersBackTheMaster(t *testing.T) {
	t.Parallel()
	for name, kind := range lockAndPermit {
		virtually(t, name, func(t *testing.T) {
			p := newTapped(t, "Sentinel")
			lock := kind(p.open())
			hold := p.Take(lock, redlatch.WithLease(4*time.Second))
			extendThroughRefusal := func(extend func() error) {
				p.refuseAll("WAIT", forbidden)
				for range 4 {
					require.NoError(t, extend())
					time.Sleep(time.Second)
				}
				p.allow()
			}
			extendThroughRefusal(func() error { return hold.Extend(t.Context(), 4*time.Second) })
			ticket, err := hold.Detach(t.Context(), 4*time.Second)
			require.NoError(t, err)
			extendThroughRefusal(func() error { return lock.ExtendTicket(t.Context(), ticket, 4*time.Second) })
			hold, err = lock.Resume(t.Context(), ticket)
			require.NoError(t, err)

			w := p.sentinels
			w.change(func() { w.sentinels[1].unreachable, w.sentinels[2].unreachable = true, true })
			p.refuseAll("WAIT", forbidden)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			require.ErrorIs(t, hold.Extend(ctx, time.Hour), redlatch.ErrNotReplicated)
		})
	}
}

// Close waits for less than the doubt lasts, and such permits and counts have no lease.
func TestPermitsAndCountsAreGivenBackDuringADoubt(t *testing.T) {
	t.Parallel()
	eachCheck(t, thatWait, func(p *tapped, command, words string) {
		const permits, count = "{" + fixture.LockName + "}permits", fixture.LockName
		client := p.open()
		sem, latch := semaphore.New(client, permits), countdown.New(client, count)
		require.NoError(p, sem.Release(p.Context(), 2))
		require.NoError(p, sem.Acquire(p.Context(), 1))
		_, err := latch.TrySetCount(p.Context(), 2)
		require.NoError(p, err)

		p.refuseAll(command, words)
		time.Sleep(6 * time.Second) // the replica list expires
		require.ErrorIs(p, sem.TryAcquire(p.Context(), 1), redlatch.ErrNotReplicated)
		ctx, cancel := context.WithTimeout(p.Context(), 2*time.Second)
		defer cancel()
		require.NoError(p, sem.Release(ctx, 1))
		require.NoError(p, latch.CountDown(ctx))
		require.NoError(p, client.Close())
		require.Equal(p, "2", p.Server.Do(p, "GET", permits).Text())
		require.Equal(p, "1", p.Server.Do(p, "GET", count).Text())
	})
}

func TestRepairOfOneOfTwoRightsFailsNoCall(t *testing.T) {
	t.Parallel()
	eachCheck(t, thatWait, func(p *tapped, stillRefused, words string) {
		p.open()
		require.True(p, p.waitsForReplica())
		p.setRefusal(func(name string) string {
			if name == "WAIT" || strings.HasPrefix(name, "INFO") {
				return words
			}
			return ""
		})
		p.awaitRefusal()
		p.Release(p.Take(p.Lock()))
		p.refuseAll(stillRefused[:4], words)
		for range 30 {
			require.NoError(p, p.section(p.Lock()))
			time.Sleep(time.Second)
		}
		require.Len(p, p.Client.Unchecked(), 1)
	})
}

func TestIdentityComesBackWithINFO(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newTapped(t, "Primary")
		p.refuseAll("INFO", forbidden)
		servers := ref.SessionOf(p.openUnsafe()).Servers
		time.Sleep(3 * time.Second)
		p.allow()
		time.Sleep(3 * time.Second)
		require.NotEmpty(t, servers.Master("").Identity().RunID)
	})
}

func TestQuietClientGetsPastARefusal(t *testing.T) {
	t.Parallel()
	eachCheck(t, withVoters, func(p *tapped, command, words string) {
		p.open()
		require.True(p, p.waitsForReplica())
		p.refuseAll(command, words)
		p.awaitRefusal()
		require.LessOrEqual(p, p.during(func() { time.Sleep(10 * time.Second) })[command], 10)
		require.NoError(p, p.section(p.Lock()))
	})
}

func TestServerThatNeverAllowedACommandFailsNoCall(t *testing.T) {
	t.Parallel()
	eachCheck(t, []string{"Primary", "Managed", "Cluster"}, func(p *tapped, command, words string) {
		p.refuseAll(command, words)
		if words == forbidden {
			p.openUnsafe()
		} else {
			p.open()
		}
		for range 70 {
			require.NoError(p, p.section(p.Lock()))
			time.Sleep(time.Second)
		}
		require.Len(p, p.Client.Unchecked(), 1)
		p.allow()
		p.Relay.Cut()
		time.Sleep(time.Second)
		require.Empty(p, p.Client.Unchecked(), "a reconnect ends the pause")
		require.True(p, p.waitsForReplica())
	})
}

func TestClientThatAsksForNoReplicaReportsNothing(t *testing.T) {
	t.Parallel()
	eachCheck(t, []string{"Lone", "Single", "Primary", "Cluster"}, func(p *tapped, command, words string) {
		p.refuseAll(command, words)
		if p.replica != nil {
			p.cfg.CheckLockSyncedSlaves = config.SyncedSlavesOff
		}
		p.open()
		p.work()
		require.Empty(p, p.Client.Unchecked())
		require.Zero(p, p.logs.Count("refuses"))
	})
}

func TestRestoredRightRestoresTheModesOfMessages(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ topology, command, without, with string }{
		{"Cluster", "PUBSUB", "PUBLISH", "SPUBLISH"},
		{"OneShard", "PUBLISH", "SPUBLISH", "SPUBLISH PUBLISH"},
		{"OneShardAsSingle", "SPUBLISH", "PUBLISH", "SPUBLISH PUBLISH"},
	} {
		virtually(t, c.topology, func(t *testing.T) {
			p := newTapped(t, c.topology)
			p.refuseAll(c.command, forbidden)
			servers := ref.SessionOf(p.open()).Servers
			time.Sleep(3 * time.Second)
			require.Equal(t, c.without, servers.PublishCommands(fixture.LockName))
			p.allow()
			p.work()
			time.Sleep(time.Second)
			require.Equal(t, c.with, servers.PublishCommands(fixture.LockName))
			for name := range p.during(func() { time.Sleep(2 * time.Minute) }) {
				require.False(t, strings.HasPrefix(name, c.command), "nothing polls for a command that works")
			}
		})
	}
}

func TestPassingErrorsKeepTheModesOfMessages(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ topology, command, without, with string }{
		{"Cluster", "PUBSUB", "PUBLISH", "SPUBLISH"},
		{"OneShard", "PUBLISH", "SPUBLISH", "SPUBLISH PUBLISH"},
		{"OneShardAsSingle", "SPUBLISH", "PUBLISH", "SPUBLISH PUBLISH"},
	} {
		virtually(t, c.topology, func(t *testing.T) {
			p := newTapped(t, c.topology)
			servers := ref.SessionOf(p.open()).Servers
			modesDuring := func(d time.Duration) (modes []string) {
				for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
					modes = append(modes, servers.PublishCommands(fixture.LockName))
				}
				return slices.Compact(modes)
			}
			for range 3 {
				p.refuseAll(c.command, unknownWords)
				p.Relay.Cut()
				require.Equal(t, []string{c.with}, modesDuring(10*time.Second))
				p.allow()
				require.Equal(t, []string{c.with}, modesDuring(30*time.Second))
			}
			p.refuseAll(c.command, unknownWords)
			p.Relay.Cut()
			require.Equal(t, []string{c.with, c.without}, modesDuring(130*time.Second), "an error that lasts is believed")
			require.Equal(t, c.without, ref.SessionOf(p.open()).Servers.PublishCommands(fixture.LockName), "a new client agrees")
		})
	}
}

func TestNewClientKeepsShardedMessagesAtAMasterWhoseQueryFails(t *testing.T) {
	t.Parallel()
	for words, mode := range map[string]string{unknownWords: "SPUBLISH", forbidden: "PUBLISH"} {
		virtually(t, mode, func(t *testing.T) {
			p := newTapped(t, "Cluster")
			p.answer(redistest.Sends("PUBSUB"), redistest.AnswerError(words))
			require.Equal(t, mode, ref.SessionOf(p.open()).Servers.PublishCommands(fixture.LockName))
		})
	}
}

func TestLossOfTheOptionalModeFailsNoWait(t *testing.T) {
	t.Parallel()
	for topology, command := range map[string]string{"OneShard": "SUBSCRIBE", "OneShardAsSingle": "SSUBSCRIBE"} {
		virtually(t, topology, func(t *testing.T) {
			p := newTapped(t, topology)
			servers := ref.SessionOf(p.open()).Servers
			for _, name := range []string{"a", "b", "c"} {
				require.True(t, servers.BothWays(name))
				p.refuseAll(command, forbidden)
				require.NoError(t, p.waitOnce(name))
				require.False(t, servers.BothWays(name))
				p.allow()
				p.work()
				time.Sleep(2 * time.Second)
			}
		})
	}
}

func TestRefusedINFOIsARestartOnlyWithoutAnEarlierConnection(t *testing.T) {
	t.Parallel()
	for _, topology := range []string{"Single", "Sentinel", "Cluster"} {
		virtually(t, topology, func(t *testing.T) {
			p := newTapped(t, topology)
			time.Sleep(restartDelay + 2*time.Second)
			p.open(withRestartDelay, synced(config.SyncedSlavesOff))
			p.refuseAll("INFO", forbidden)
			require.NotZero(t, p.during(func() { require.NoError(t, p.waitOnce("a")) })["INFO server"])
			require.NoError(t, p.section(p.Lock()))
			p.Relay.Cut()
			time.Sleep(time.Second)
			requireTooYoung(t, p.section(p.Lock()))
		})
	}
}

func TestRealACLIsFollowedBothWays(t *testing.T) {
	t.Parallel()
	master := redistest.StartReplicated(t, 1, redistest.Steady()).Master()
	for _, right := range []string{"wait", "info"} {
		master.Do(t, strings.Fields("ACL SETUSER app on >word ~* &* +@all -"+right)...)
		cfg := config.Config{Servers: config.Primary(master.URL()), Username: "app", Password: "word"}
		client, err := redlatch.Open(t.Context(), redistest.Unhurried(cfg), session.AcceptUnsafeServers[redlatch.Option]())
		require.NoError(t, err)
		t.Cleanup(func() { _ = client.Close() })
		fixture.IsFree(t, rlock.New(client, right))
		require.Equal(t, []string{master.Addr()}, client.Unchecked())
		master.Do(t, "ACL", "SETUSER", "app", "+@all")
		fixture.Until(t, func() bool { return len(client.Unchecked()) == 0 })
		master.ResetStats(t)
		fixture.IsFree(t, rlock.New(client, right))
		require.NotZero(t, master.CommandStats(t)["wait"])
		require.NoError(t, client.Close())
	}
}

// announcing returns a cluster whose nodes describe themselves as rewrite says, and its first seed.
func announcing(t *testing.T, rewrite func(c *redistest.Cluster, nodes string) string) (*redistest.Cluster, config.Config) {
	t.Helper()
	cluster := redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithRelays())
	for _, n := range cluster.Nodes() {
		text := rewrite(cluster, n.Do(t, "CLUSTER", "NODES").Text())
		n.Relay().OnRequest(func(cmd []string) redistest.Action {
			if redistest.Sends("CLUSTER", "NODES")(cmd) {
				return redistest.AnswerText(text)
			}
			return redistest.Pass()
		})
	}
	return cluster, config.Config{Servers: cluster.Servers()}
}

func TestMissingNameOfAnUnreachableNodeIsSoonLookedUpAgain(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		var name, port string
		var master *redistest.Relay
		_, cfg := announcing(t, func(c *redistest.Cluster, nodes string) string {
			master = c.MasterOf(t, fixture.LockName).Relay()
			_, port, _ = net.SplitHostPort(master.Addr())
			name = "late-" + port + ".redlatch.test"
			return strings.Replace(nodes, master.Addr()+"@1", "127.113.0.9:"+port+"@1,"+name, 1)
		})
		redistest.Alias(name+":"+port, master.Addr())
		redistest.Alias("127.113.0.9:"+port, "127.51.100.1:1") // refuses connections
		lock := rlock.New(fixture.Client(t, cfg, nil), fixture.LockName)
		_, err := lock.TryLock(t.Context())
		require.ErrorContains(t, err, "127.113.0.9:"+port+" (its name "+name)
		before := names.timesAsked(name)
		time.Sleep(10 * time.Second)
		require.LessOrEqual(t, names.timesAsked(name)-before, 5)
		names.points(name, "127.0.0.2")
		require.Less(t, took(func() { fixture.Take(t, lock) }), 5*time.Second)
	})
}
