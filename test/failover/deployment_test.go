package failover_test

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// deployment is servers that replace a dead master, with two clients.
type deployment struct {
	*fixture.Fixture
	redistest.FailoverServers
	cluster *redistest.Cluster // the servers, if they are one
	seen    fixture.Events     // of the first client
}

func newDeployment(t *testing.T, servers redistest.FailoverServers, changes ...func(*config.Config)) *deployment {
	t.Helper()
	d := &deployment{Fixture: &fixture.Fixture{T: t}, FailoverServers: servers, seen: make(fixture.Events, 100_000)}
	d.cluster, _ = servers.(*redistest.Cluster)
	d.Client, d.Other = d.open(d.seen, changes...), d.open(nil, changes...)
	return d
}

// newCluster is a cluster without replicas.
func newCluster(t *testing.T, changes ...func(*config.Config)) *deployment {
	t.Helper()
	return newDeployment(t, redistest.StartCluster(t, redistest.WithReplicas(0)), changes...)
}

func (d *deployment) open(o redlatch.Observer, changes ...func(*config.Config)) *redlatch.Client {
	d.Helper()
	return fixture.Client(d, config.Config{Servers: d.Servers()}, changes, redlatch.WithObserver(o))
}

// master is the server that has the lock.
func (d *deployment) master() *redistest.Node { return d.MasterOf(d, fixture.LockName) }

// nothingOn waits until a server has no lock.
func (d *deployment) nothingOn(n *redistest.Node) {
	d.Helper()
	fixture.AwaitNothingLeft(d, n.Server)
}

// relays are lines to the masters, one to each, and the change of a client's config that makes it
// take them.
func (d *deployment) relays() (relays map[*redistest.Node]*redistest.Relay, through func(*config.Config)) {
	d.Helper()
	relays, addresses := make(map[*redistest.Node]*redistest.Relay), make(map[string]string)
	for _, n := range d.cluster.Masters(d) {
		relays[n] = redistest.NewRelay(d, n.Server)
		addresses[n.Addr()] = relays[n].Addr()
	}
	return relays, func(c *config.Config) {
		c.NATMapper = func(address string) string { return cmp.Or(addresses[address], address) }
	}
}

// nameOn is the name of a lock that a master has, in another slot than the lock.
func (d *deployment) nameOn(n *redistest.Node) string {
	d.Helper()
	for i := 0; ; i++ {
		name := fmt.Sprintf("order:%d", i)
		if d.cluster.Slot(name) != d.cluster.Slot(fixture.LockName) && d.MasterOf(d, name) == n {
			return name
		}
	}
}

// elsewhere is a master that does not have it.
func (d *deployment) elsewhere() *redistest.Node {
	for _, n := range d.cluster.Masters(d) {
		if n != d.master() {
			return n
		}
	}
	panic("there is one master only")
}

// leftovers are all keys of all masters, latches apart.
func (d *deployment) leftovers() []string {
	var keys []string
	for _, n := range d.cluster.Masters(d) {
		keys = append(keys, n.Do(d, "KEYS", "*").Texts()...)
	}
	return fixture.Locks(keys)
}

// renewedOften waits for renewals that were sent from now on.
func (d *deployment) renewedOften() {
	d.Helper()
	for len(d.seen) > 0 {
		<-d.seen
	}
	for range 3 {
		d.seen.Await(d, redlatch.EventRenewed)
	}
}
