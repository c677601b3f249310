package failover_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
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
	"github.com/redlatch/redlatch/rlock"
)

// names stands for the DNS in these tests.
var names = nameTable{hosts: make(map[string][]string), asked: make(map[string]int)}

// nameTable has made-up host names. It is safe for concurrent use.
type nameTable struct {
	mu    sync.Mutex
	hosts map[string][]string // guarded by mu: one answer after the other, and again; each has one host or more
	asked map[string]int      // guarded by mu: how often
}

// points makes a name lead to a host, to several by turns, or to none. "127.0.0.2 127.0.0.3" is one
// answer with two hosts.
func (n *nameTable) points(name string, hosts ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts[name] = hosts
}

func (n *nameTable) timesAsked(name string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.asked[name]
}

func (n *nameTable) lookUp(name string) []netip.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	turn := n.asked[name]
	n.asked[name]++
	var found []netip.Addr
	if hosts := n.hosts[name]; len(hosts) > 0 {
		for host := range strings.FieldsSeq(hosts[turn%len(hosts)]) {
			found = append(found, netip.MustParseAddr(host))
		}
	}
	return found
}

// movingName is a host name that leads to one of two relays.
type movingName struct {
	name     string
	port     string
	from, to *redistest.Relay
}

func newMovingName(t *testing.T, old, young *redistest.Server) *movingName {
	t.Helper()
	redistest.NeedsLoopbackRange(t)
	_, port, err := net.SplitHostPort(old.Addr())
	require.NoError(t, err)
	m := &movingName{
		name: "redis-" + port + ".redlatch.test",
		port: port,
		from: redistest.NewRelayAt(t, net.JoinHostPort("127.0.0.2", port), old),
		to:   redistest.NewRelayAt(t, net.JoinHostPort("127.0.0.3", port), young),
	}
	names.points(m.name, "127.0.0.2")
	return m
}

func (m *movingName) addr() string { return net.JoinHostPort(m.name, m.port) }
func (m *movingName) move()        { names.points(m.name, "127.0.0.3") }

// looksUp waits until the name was asked for so many times more. Who asks again and again has asked
// before.
func looksUp(r *fixture.Fixture, m *movingName, times int) {
	r.Helper()
	due := names.timesAsked(m.name) + times
	r.Until(func() bool { return names.timesAsked(m.name) >= due }, "the name is not looked up again")
}

// onFixedAddresses runs a test in each mode in which the address is fixed.
func onFixedAddresses(t *testing.T, test func(t *testing.T, describe func(address string) config.Servers)) {
	t.Helper()
	for mode, describe := range map[string]func(address string) config.Servers{
		"Single":      config.Single,
		"MasterSlave": func(address string) config.Servers { return config.MasterSlave(address) },
		"Replicated":  func(address string) config.Servers { return config.Replicated(address) },
	} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			test(t, describe)
		})
	}
}

// listens fits a subscription to the lock's channel.
func listens(cmd []string) bool {
	return redistest.Sends("SUBSCRIBE", fixture.LockChannel)(cmd) || redistest.Sends("SSUBSCRIBE", fixture.LockChannel)(cmd)
}

// persistent makes a client that finds out soon that a line is dead, and does not give up.
func persistent(c *config.Config) {
	fixture.Hasty(c)
	fixture.NoFallbackPoll(c)
	c.RetryAttempts, c.LockWatchdogTimeout = 1000, fixture.PatientWatchdog
	c.DNSMonitoringInterval = config.NoDNSMonitoring // who asks for the name is about to connect
}

// A server's name moves while many ask for locks and some sleep. Each call ends, and what sleeps is
// woken at the new address.
func TestNameThatMovesKeepsNobodyWaiting(t *testing.T) { //nolint:tparallel // its timeouts are too short to run beside others
	for end, leave := range map[string]func(from *redistest.Relay){
		"Refusing": (*redistest.Relay).Down,
		"Silent":   (*redistest.Relay).Silence,
	} {
		t.Run("Single"+end, func(t *testing.T) {
			t.Parallel()
			r := &fixture.Fixture{T: t, Server: redistest.Start(t)}
			m := newMovingName(t, r.Server, r.Server)
			r.Client, r.Other = fixture.Open(t, "redis://"+m.addr(), persistent), fixture.Open(t, r.Server.URL())
			outlivesMove(r, m, leave)
			r.RequireNothingLeft()
		})
		t.Run("Cluster"+end, func(t *testing.T) {
			t.Parallel()
			d := newCluster(t)
			m := newMovingName(t, d.master().Server, d.master().Server)
			d.Client = d.open(nil, persistent, func(c *config.Config) {
				c.NATMapper = func(address string) string {
					if strings.HasSuffix(address, ":"+m.port) {
						return m.addr()
					}
					return address
				}
			})
			outlivesMove(d.Fixture, m, leave)
			d.Until(func() bool { return len(d.leftovers()) == 0 }, "a lock stays behind")
		})
	}
}

func outlivesMove(r *fixture.Fixture, m *movingName, leave func(from *redistest.Relay)) {
	const sleepers, callers, locks = 5, 24, 4
	before, after := m.from.Next(listens, redistest.Pass()), m.to.Next(listens, redistest.Pass())
	var served atomic.Int32 // acquisitions at the new address
	m.to.OnRequest(func(cmd []string) redistest.Action {
		if fixture.RunsScript("acquire")(cmd) {
			served.Add(1)
		}
		return redistest.Pass()
	})
	hold := r.Take(r.OtherLock())
	var asleep []*fixture.Call
	for range sleepers {
		asleep = append(asleep, fixture.Go(r, func() error {
			hold, err := r.Lock().Lock(context.Background())
			if err != nil {
				return err
			}
			err = hold.Unlock(context.Background())
			if errors.Is(err, redlatch.ErrUnavailable) { // a slow answer: the client repeats the release
				return nil
			}
			return err
		}))
	}
	before.AwaitReply(r)

	running, stop := context.WithCancel(r.Context())
	defer stop() // also after a failure, or the callers would starve the following tests
	taken := new(atomic.Int32)
	var busy []*fixture.Call
	for i := range callers {
		lock := rlock.New(r.Client, fmt.Sprintf("{%s}:%d", fixture.LockName, i%locks))
		wait := time.Duration(i%3) * fixture.Span(100*time.Millisecond)
		busy = append(busy, fixture.Go(r, func() error {
			for running.Err() == nil {
				hold, err := lock.TryLock(context.Background(), redlatch.WithWait(wait))
				if err != nil {
					assert.Nil(r, hold)
					time.Sleep(10 * time.Millisecond) // calls that fail at once would starve the reconnect
					continue
				}
				taken.Add(1)
				_ = hold.Unlock(context.Background()) // fails while there is no server
			}
			return nil
		}))
	}
	awaitCount(r, taken, callers+1, "the locks are not taken")
	leave(m.from)
	looksUp(r, m, 1)
	m.move()
	awaitCount(r, &served, callers+1, "the new address is not asked for locks")
	stop()
	for _, call := range busy {
		require.NoError(r, call.Ends())
	}
	after.AwaitReply(r)
	r.Release(hold)
	for _, call := range asleep {
		require.NoError(r, call.Ends())
	}
	releaseInTheEnd(r, r.Take(r.Lock()))
}

// awaitCount waits until a counter has reached n, and fails only if the counter stops growing. On a
// busy machine replies are slow, and the client then sends one acquisition at a time.
func awaitCount(r *fixture.Fixture, counter *atomic.Int32, n int32, complaint string) {
	r.Helper()
	for seen := counter.Load(); seen < n; seen = counter.Load() {
		r.Until(func() bool { return counter.Load() > seen }, complaint)
	}
}

// releaseInTheEnd is for a hasty client, whose Unlock can end before the answer of a busy server.
// A further call waits for the same release.
func releaseInTheEnd(r *fixture.Fixture, hold *redlatch.Hold) {
	r.Helper()
	var err error
	r.Until(func() bool {
		err = hold.Unlock(context.Background())
		return !errors.Is(err, redlatch.ErrUnavailable)
	}, "a release is not confirmed")
	require.NoError(r, err)
}

// The name moves to another server while the old one goes on: who stayed would be alone there.
func TestNameThatLeavesAServingServerIsFollowed(t *testing.T) {
	t.Parallel()
	onFixedAddresses(t, func(t *testing.T, describe func(address string) config.Servers) {
		old, young := redistest.Start(t), redistest.Start(t)
		r := &fixture.Fixture{T: t, Server: young}
		m := newMovingName(t, old, young)
		follower := func(every, watchdog time.Duration) *redlatch.Client {
			return fixture.Open(t, "redis://"+m.addr(), fixture.NoFallbackPoll, fixture.Watchdog(watchdog), func(c *config.Config) {
				c.Servers, c.DNSMonitoringInterval = describe("redis://"+m.addr()), every
			})
		}
		r.Client = follower(100*time.Millisecond, fixture.PatientWatchdog)
		// With rare pings, so that it keeps its connection when the machine stalls.
		stayer := r.Take(rlock.New(follower(config.NoDNSMonitoring, time.Hour), "order:1003"))
		hold := r.Take(r.Lock())
		theirs := r.Take(rlock.New(fixture.Open(t, old.URL()), "order:1002"))
		before, after := m.from.Next(redistest.Sends("SUBSCRIBE", "order:1002"), redistest.Pass()), m.to.Next(redistest.Sends("SUBSCRIBE"), redistest.Pass())
		waiter := r.Start(rlock.New(r.Client, "order:1002"))
		before.AwaitReply(t)
		looksUp(r, m, 2)
		m.move()
		next := waiter.Succeeds() // where nobody has it
		require.Equal(t, 1, int(young.Do(t, "EXISTS", "order:1002").Int()))
		r.Within(hold.Lost(), "the news that the new server does not know the hold")
		require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
		r.Release(r.Take(r.Lock()))
		second := r.Start(rlock.New(r.Client, "order:1002")) // listens at the new server
		after.AwaitReply(t)
		r.Release(next)
		r.Release(second.Succeeds())
		r.RequireNothingLeft()

		require.NoError(t, theirs.Err())
		r.Release(theirs)
		require.NoError(t, stayer.Err())
		r.Release(stayer)
	})
}

// A client has several connections to a server: for requests, for messages, and for writes that
// replicas acknowledge. If only some of them led to where the name leads by now, a lock would be
// taken on one server and released on the other.
func TestConnectionsToANameLeadToOneServer(t *testing.T) {
	t.Parallel()
	onFixedAddresses(t, func(t *testing.T, describe func(address string) config.Servers) {
		old, young := redistest.StartReplicated(t, 1), redistest.StartReplicated(t, 1)
		r := &fixture.Fixture{T: t, Server: old.Master().Server}
		m := newMovingName(t, r.Server, young.Master().Server)
		r.Client = fixture.Open(t, "redis://"+m.addr(), fixture.NoFallbackPoll, fixture.Patient, func(c *config.Config) {
			c.Servers, c.DNSMonitoringInterval = describe("redis://"+m.addr()), config.NoDNSMonitoring
		})
		m.move()
		for range 3 { // a synchronous connection is made beside the first of them
			hold := r.Take(r.Lock())
			waiter := r.Start(r.Lock())
			r.Release(hold)
			r.Release(waiter.Succeeds())
		}
		require.Zero(t, m.to.Conns())

		r.Server.KillClients(t, "normal")
		theirs := r.Take(rlock.New(fixture.Open(t, young.Master().URL()), fixture.LockName))
		listening := m.to.Next(listens, redistest.Pass())
		waiter := r.Start(r.Lock())
		listening.AwaitReply(t)
		r.Release(theirs)
		r.Release(waiter.Succeeds())
	})
}

// A name that leads now here, now there, to the same server, and one that can't be found for a
// while, are no reason to leave a connection.
func TestNameThatLeadsNowhereElseIsLeftAlone(t *testing.T) {
	t.Parallel()
	for answer, hosts := range map[string][]string{"ByTurns": {"127.0.0.2", "127.0.0.3"}, "NotFound": nil} {
		t.Run(answer, func(t *testing.T) {
			t.Parallel()
			r := &fixture.Fixture{T: t, Server: redistest.Start(t)}
			m, logs := newMovingName(t, r.Server, r.Server), &fixture.LogBuffer{}
			cfg := config.Config{Servers: config.Single("redis://" + m.addr()), DNSMonitoringInterval: 100 * time.Millisecond}
			r.Client = fixture.Client(t, cfg, nil, logs.Option())
			looksUp(r, m, 2)
			connection := r.Server.Clients(t, "normal")
			require.Len(t, connection, 1)
			names.points(m.name, hosts...)
			due := names.timesAsked(m.name) + 10
			r.Until(func() bool {
				r.Release(r.Take(r.Lock())) // would need a new connection, were the old one left
				return names.timesAsked(m.name) >= due
			}, "the name is not looked up again")
			now := r.Server.Clients(t, "normal")
			require.NotEmpty(t, now) // a synchronous connection can have come later
			require.Equal(t, connection[0].ID, now[0].ID)
			require.Zero(t, logs.Count("hostname resolves to a new address"))
			r.RequireNothingLeft()
		})
	}
}

// The name leads to where nobody answers, by a slip: the old server is used on, until one is there.
func TestNameThatLeadsToNoServerIsNotFollowed(t *testing.T) {
	t.Parallel()
	old, young := redistest.Start(t), redistest.Start(t)
	r := &fixture.Fixture{T: t, Server: old}
	m, logs := newMovingName(t, old, young), &fixture.LogBuffer{}
	cfg := config.Config{Servers: config.Single("redis://" + m.addr()), DNSMonitoringInterval: 20 * time.Millisecond, LockWatchdogTimeout: fixture.PatientWatchdog}
	r.Client = fixture.Client(t, cfg, nil, logs.Option())
	hold := r.Take(r.Lock())
	looksUp(r, m, 2)
	m.to.Down()
	m.move()
	const warning = "no replacement responds"
	r.Until(func() bool { return logs.Count(warning) > 0 }, "nobody is told")
	looksUp(r, m, 10)
	r.Release(hold)
	hold = r.Take(r.Lock())
	require.Equal(t, 1, int(old.Do(t, "EXISTS", fixture.LockName).Int()))
	require.Equal(t, 1, logs.Count(warning), "it is told once")
	m.to.Up(t)
	r.Until(func() bool {
		_, err := rlock.New(r.Client, "order:1002").IsLocked(t.Context())
		return err == nil && m.to.Conns() > 0
	}, "the server that is there is not used")
	r.Within(hold.Lost(), "the news that the new server does not know the hold")
}

// The name leads elsewhere between two look-ups, and the client connects just then.
func TestNameThatComesBackIsFollowed(t *testing.T) {
	t.Parallel()
	right := redistest.Start(t)
	m := newMovingName(t, right, redistest.Start(t))
	fixture.Take(t, rlock.New(fixture.Open(t, right.URL()), fixture.LockName))
	client := fixture.Open(t, "redis://"+m.addr(), fixture.Hasty, func(c *config.Config) { c.DNSMonitoringInterval = time.Second })
	sees := func(want bool) func() bool {
		return func() bool {
			locked, err := rlock.New(client, fixture.LockName).IsLocked(t.Context())
			return err == nil && locked == want
		}
	}
	looksUp(&fixture.Fixture{T: t}, m, 3)
	fixture.Until(t, sees(true))
	m.move()
	m.from.Cut()
	for range 100 { // the client replaces all its connections meanwhile
		fixture.Until(t, sees(false))
	}
	names.points(m.name, "127.0.0.2")
	fixture.Until(t, sees(true), "the client stays on the wrong server")
}

// A proxy that is being stopped keeps its connections, and refuses new ones. A waiter needs a new
// one for messages, and an acquisition needs one to wait for replicas.
func TestHostThatRefusesNewConnectionsIsLeft(t *testing.T) {
	t.Parallel()
	onFixedAddresses(t, func(t *testing.T, describe func(address string) config.Servers) {
		t.Helper()
		s := redistest.Start(t)
		m := newMovingName(t, s, s)
		client := fixture.Client(t, config.Config{Servers: describe("redis://" + m.addr())}, []func(*config.Config){persistent, fixture.Patient})
		r := &fixture.Fixture{T: t, Server: s, Client: client}
		hold := r.Take(rlock.New(fixture.Open(t, s.URL()), fixture.LockName))
		m.from.Drain()
		names.points(m.name, "127.0.0.2 127.0.0.3")
		waiter := r.Start(r.Lock())
		r.Until(func() bool { return len(s.Channels(t)) == 1 }, "the waiter can't listen")
		r.Release(hold)
		r.Release(waiter.Succeeds())
	})
}

// The open connection to a master is worth more than new ones to another server.
func TestHostThatRefusesNewConnectionsIsNotLeftForAnotherServer(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"Master", "Replica", "ReplicaWithoutINFO"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s, other := redistest.Start(t), redistest.Start(t)
			m := newMovingName(t, s, other)
			if kind != "Master" {
				other.Do(t, "REPLICAOF", "127.0.0.1", m.port)
			}
			if kind == "ReplicaWithoutINFO" {
				other.Do(t, "ACL", "SETUSER", "default", "-info")
			}
			polls := func(c *config.Config) { c.FallbackPoll = 100 * time.Millisecond }
			r := &fixture.Fixture{T: t, Server: s, Client: fixture.Open(t, "redis://"+m.addr(), persistent, fixture.Patient, polls)}
			hold := r.Take(rlock.New(fixture.Open(t, s.URL()), fixture.LockName))
			m.from.Drain()
			names.points(m.name, "127.0.0.2 127.0.0.3")
			waiter := r.Start(r.Lock())
			looksUp(r, m, 3)
			r.Release(hold)
			r.RequireSoleHolder(waiter.Succeeds(), 1)
		})
	}
}

// A name has a master and its replica. The replica is promoted, and the name keeps only that one.
func TestHostThatANameDropsIsLeft(t *testing.T) {
	t.Parallel()
	old, young := redistest.Start(t), redistest.Start(t)
	m := newMovingName(t, old, young)
	young.Do(t, "REPLICAOF", "127.0.0.1", m.port)
	names.points(m.name, "127.0.0.2 127.0.0.3")
	client := fixture.Open(t, "redis://"+m.addr(), func(c *config.Config) { c.DNSMonitoringInterval = 20 * time.Millisecond })
	looksUp(&fixture.Fixture{T: t}, m, 3)
	young.Do(t, "REPLICAOF", "NO", "ONE")
	m.move()
	fixture.Take(t, rlock.New(fixture.Open(t, young.URL()), fixture.LockName))
	fixture.Until(t, func() bool {
		locked, err := rlock.New(client, fixture.LockName).IsLocked(t.Context())
		return err == nil && locked
	}, "the client stays on the old master")
}
