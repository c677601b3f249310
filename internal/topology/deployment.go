package topology

import (
	"context"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/replication"
)

// deployment implements [replication.Deployment] for one master. It gives package replication
// access to the other servers.
type deployment struct {
	*Topology
	master *Node
}

func (d deployment) Membership() *replication.Membership { return &d.membershipOf(d.master).Membership }

func (d deployment) MasterOf(key string) *replication.Master {
	if n := d.Master(key); n != nil {
		return n.Writes
	}
	return nil
}

func (d deployment) KnownMasters() (masters []*replication.Master) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, n := range d.nodes {
		masters = append(masters, n.Writes)
	}
	return masters
}

func (d deployment) AskReplica(ctx context.Context, address string) (layout.Role, error) {
	role, err := retryIfBroken(ctx, d.node(address, asDataServer), d.roleOf)
	if conn.DialRefused(err) {
		return layout.Role{}, nil
	}
	return role, err
}

func (d deployment) VoteIn(b *replication.Ballot) replication.Vote {
	r := d.membershipOf(d.master)
	return r.voting.vote(r, b.View, d.master.address, b.Asked)
}

func (d deployment) UnusedNames() func(i int) string { return d.probeNames() }

// RequestRefresh starts a search for a new master, because this master may have been replaced.
func (d deployment) RequestRefresh() { d.master.recheckMaster() }
