package promotion_test

import (
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// names stands for the DNS. It maps a host name to its *movingName.
var names sync.Map

// movingName is a host name that leads to one of two relays.
type movingName struct {
	addr     string
	from, to *redistest.Relay
	moved    atomic.Bool
	asked    atomic.Int64
}

func lookUp(name string) []netip.Addr {
	found, known := names.Load(name)
	if !known {
		return nil
	}
	m := found.(*movingName)
	m.asked.Add(1)
	if m.moved.Load() {
		return []netip.Addr{netip.MustParseAddr("127.0.0.3")}
	}
	return []netip.Addr{netip.MustParseAddr("127.0.0.2")}
}

func newMovingName(t *testing.T, from, to *redistest.Server) *movingName {
	t.Helper()
	redistest.NeedsLoopbackRange(t)
	_, port, err := net.SplitHostPort(from.Addr())
	require.NoError(t, err)
	name := "redis-" + port + ".redlatch.test"
	m := &movingName{
		addr: net.JoinHostPort(name, port),
		from: redistest.NewRelayAt(t, net.JoinHostPort("127.0.0.2", port), from),
		to:   redistest.NewRelayAt(t, net.JoinHostPort("127.0.0.3", port), to),
	}
	names.Store(name, m)
	return m
}

func listens(cmd []string) bool {
	return redistest.Sends("SUBSCRIBE", fixture.LockChannel)(cmd) || redistest.Sends("SSUBSCRIBE", fixture.LockChannel)(cmd)
}

// eachMode runs a test in the modes that can have one address.
func eachMode(t *testing.T, test func(t *testing.T, describe func(address string) config.Servers)) {
	t.Helper()
	for mode, describe := range map[string]func(address string) config.Servers{
		"Single":      config.Single,
		"Primary":     config.Primary,
		"MasterSlave": func(address string) config.Servers { return config.MasterSlave(address) },
		"Replicated":  func(address string) config.Servers { return config.Replicated(address) },
	} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			test(t, describe)
		})
	}
}

// The servers behind the name change places, and the old address goes on, as a replica, which
// refuses to write.
func TestNameThatLeavesADemotedMasterIsFollowed(t *testing.T) {
	t.Parallel()
	eachMode(t, func(t *testing.T, describe func(address string) config.Servers) {
		servers := redistest.StartReplicated(t, 1)
		newMaster := servers.Replicas()[0]
		r := &fixture.Fixture{T: t, Server: newMaster.Server}
		m := newMovingName(t, servers.Master().Server, newMaster.Server)
		r.Client = fixture.Open(t, "redis://"+m.addr, func(c *config.Config) {
			c.Servers, c.RetryDelay = describe("redis://"+m.addr), config.Delay{Min: 5 * time.Millisecond, Max: 20 * time.Millisecond}
			c.DNSMonitoringInterval, c.SlavesSyncTimeout = config.NoDNSMonitoring, fixture.Patience
		})
		hold := r.Take(r.Lock())
		before, after := m.from.Next(listens, redistest.Pass()), m.to.Next(listens, redistest.Pass())
		waiter := r.Start(r.Lock())
		before.AwaitReply(t)
		r.Until(func() bool { return newMaster.Do(t, "EXISTS", fixture.LockName).Int() == 1 }, "the lock is not replicated")
		servers.Promote(t, newMaster)
		asked := m.asked.Load()
		call := r.Start(rlock.New(r.Client, "order:1002"), redlatch.WithWait(fixture.Patience))
		r.Until(func() bool { return m.asked.Load() > asked+1 }, "the name is not asked for again")
		m.moved.Store(true) // later than the servers changed places, as in life, and than all the attempts that a broken server gets
		r.Release(call.Succeeds())
		after.AwaitReply(t)
		r.Release(hold)
		r.Release(waiter.Succeeds())
		r.RequireNothingLeft()
	})
}

// The proxy keeps its open connections to the old master.
func TestHoldsWaitersAndNewCallsFollowAProxyToTheNewMaster(t *testing.T) {
	t.Parallel()
	eachMode(t, func(t *testing.T, describe func(address string) config.Servers) {
		fixture.Virtual(t, func(t *testing.T) {
			servers := redistest.StartReplicated(t, 1)
			newMaster := servers.Replicas()[0]
			r := &fixture.Fixture{T: t, Server: servers.Master().Server}
			proxy := redistest.NewRelay(t, r.Server)
			time.Sleep(3 * time.Second) // a replica that is promoted at once looks restarted
			r.Client = fixture.Client(t, config.Config{Servers: describe(proxy.URL()), FallbackPoll: time.Hour}, nil)
			hold := r.Take(r.Lock())
			waiter := r.Start(r.Lock())
			r.AwaitListener()

			servers.Promote(t, newMaster)
			r.Server = newMaster.Server
			both := r.Start(multilock.New(rlock.New(r.Client, "from"), rlock.New(r.Client, "to")))
			time.Sleep(time.Second)
			proxy.LeadTo(newMaster.Addr())
			r.Release(both.Succeeds())
			r.RequireSoleHolder(hold, 1)
			r.Release(hold)
			r.Release(waiter.Succeeds())
			r.RequireNothingLeft()
		})
	})
}
