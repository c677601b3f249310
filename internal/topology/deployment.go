package topology

import (
	"context"
	"errors"
	"syscall"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/replication"
)

// around is the [replication.Deployment] of a node.
type around struct {
	*Topology
	master *Node
}

func (a around) Membership() *replication.Membership { return &a.membershipOf(a.master).Membership }

func (a around) MasterOf(key string) *replication.Master {
	if n := a.Master(key); n != nil {
		return n.Writes
	}
	return nil
}

func (a around) AskReplica(ctx context.Context, address string) (layout.Role, error) {
	role, err := twiceIfBroken(ctx, a.node(address, asDataServer), a.roleOf)
	const refusedOnWindows = syscall.Errno(10061)
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, refusedOnWindows) {
		return layout.Role{}, nil
	}
	return role, err
}

func (a around) VoteIn(b *replication.Ballot) replication.Vote {
	r := a.membershipOf(a.master)
	if r.Mode == config.ModeCluster {
		return r.clusterVote(b.View, a.master.address, b.Asked)
	}
	return r.sentinelVote(b.View, a.master.address, b.Asked)
}

func (a around) UnusedNames() func(i int) string { return a.probeNames() }

// RequestRefresh is part of [replication.Deployment].
func (a around) RequestRefresh() { a.master.doubtMaster() }
