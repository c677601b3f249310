package topology

import (
	"context"
	"errors"

	"github.com/redlatch/redlatch/internal/layout"
)

// askRoles asks the servers of a replicated mode which of them is the master.
func (t *Topology) askRoles(ctx context.Context) (layout.Draft, error) {
	var nodes []*Node
	for _, address := range t.seeds() {
		nodes = append(nodes, t.node(address, asDataServer))
	}
	var roles []layout.Role
	next, err := askAll(ctx, t, nodes, t.roleOf, func(r layout.Inquiry[layout.Role]) (*layout.Mastership, error) {
		roles = r.Answers
		return t.mastership.Next(r, t.cfg.Timeout, t.cfg.LockWatchdogTimeout)
	})
	if next == nil {
		return layout.Draft{}, err
	}
	if errors.Is(err, layout.ErrNoMasterThere) {
		for _, n := range nodes {
			n.doubtAddress()
		}
	}
	next.Master = t.bestAddressOf(next.Master, roles)
	t.mastership = next
	t.setMembershipFromConfig(next.Master, roles)
	return layout.Draft{Masters: []string{next.Master.Address}}, err
}

// bestAddressOf returns the answer of the address by which to use a master of Replicated. An old
// connection to the Service for reads can have found the master, which new connections reach only
// through the Service for writes.
func (t *Topology) bestAddressOf(master layout.Role, roles []layout.Role) layout.Role {
	if len(roles) < 2 || !t.node(master.Address, asDataServer).hasLostAddress() {
		return master
	}
	for _, r := range roles {
		n := t.node(r.Address, asDataServer)
		if r.Master && r.History != "" && r.History == master.History && !n.hasLostAddress() {
			return r
		}
		n.doubtAddress()
	}
	return master
}

// probeReplicated is probeSlots for replicated servers. failure is why no master was found among
// them. The masters of a cluster are one such reason, and then the error says so.
func (t *Topology) probeReplicated(ctx context.Context, failure error) error {
	if failure == nil {
		return t.probeSlots(ctx, t.Master(""))
	}
	if !errors.Is(failure, layout.ErrNoMasterThere) {
		return failure
	}
	refusals, _ := gather(ctx, t.cfg.Timeout, t.nodesToAsk(asDataServer), func(ctx context.Context, n *Node) (error, error) {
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
