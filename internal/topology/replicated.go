package topology

import (
	"context"
	"errors"

	"github.com/redlatch/redlatch/internal/layout"
)

// replicatedDiscovery finds the master by querying each configured server for its role.
type replicatedDiscovery struct {
	topology   *Topology
	mastership *layout.Mastership // the result of all scans so far; nil before the first scan
}

func (*replicatedDiscovery) knownServers() []string { return nil }

// scan queries all configured servers for their roles, and returns a layout with the master.
func (d *replicatedDiscovery) scan(ctx context.Context) (layout.Draft, error) {
	t := d.topology
	var nodes []*Node
	for _, address := range t.seeds() {
		nodes = append(nodes, t.node(address, asDataServer))
	}
	var roles []layout.Role
	next, err := queryAll(ctx, t, nodes, t.roleOf, func(r layout.Scan[layout.Role]) (*layout.Mastership, error) {
		roles = r.Replies
		return d.mastership.Next(r, t.cfg.Timeout, t.cfg.LockWatchdogTimeout)
	})
	if next == nil {
		return layout.Draft{}, err
	}
	if errors.Is(err, layout.ErrNoMasterThere) {
		for _, n := range nodes {
			n.monitor.requestCheck()
		}
	}
	next.Master = d.bestAddressOf(next.Master, roles)
	d.mastership = next
	t.node(next.Master.Address, asDataServer).membership.Store(t.configuredMembership(next.Master, roles))
	return layout.Draft{Masters: []string{next.Master.Address}}, err
}

// bestAddressOf returns the master's role under an address at which new connections still reach the
// master. In Kubernetes, the scan may find the master on an old connection through the Service for
// reads, while new connections reach the master only through the Service for writes.
func (d *replicatedDiscovery) bestAddressOf(master layout.Role, roles []layout.Role) layout.Role {
	if len(roles) < 2 || !d.topology.node(master.Address, asDataServer).hasLostAddress() {
		return master
	}
	for _, r := range roles {
		n := d.topology.node(r.Address, asDataServer)
		if r.Master && r.History != "" && r.History == master.History && !n.hasLostAddress() {
			return r
		}
		n.monitor.requestCheck()
	}
	return master
}

// open installs the first layout. It also checks whether the servers are nodes of a cluster, and
// says so in its error, because that mistake is a common reason for finding no single master.
func (d *replicatedDiscovery) open(ctx context.Context) error {
	t := d.topology
	_, failure := t.refresher.refresh(ctx)
	if failure == nil {
		return t.openSlots(ctx, t.Master(""))
	}
	if !errors.Is(failure, layout.ErrNoMasterThere) {
		return failure
	}
	refusals, _ := gather(ctx, t.cfg.Timeout, t.nodesAt(t.seeds(), asDataServer), func(ctx context.Context, n *Node) (error, error) {
		if _, err := t.servesAllSlots(ctx, n); errors.Is(err, errPartOfCluster) {
			return err, nil
		}
		return nil, failure
	}, func([]error) bool { return true })
	if len(refusals) > 0 {
		return refusals[0]
	}
	return failure
}
