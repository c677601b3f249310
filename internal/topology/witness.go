package topology

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/redlatch/redlatch/config"
)

// RuleOutFailover is [Node.AwaitReplicas] for a write that has no time for a replica that hangs,
// and counts without it. If replicas do not acknowledge at once, they and the sentinels are asked.
// It fails if one of them reports a failover within the time, or if ctx ends before that.
func (n *Node) RuleOutFailover(ctx context.Context, key string, within time.Duration) error {
	asking, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	// A silent replica is not waited for again at once, or each pipeline of renewals would wait.
	last := n.noReplicaAt.Load()
	noReplica := last != nil && time.Since(*last) < within
	if !noReplica {
		brief, cancel := context.WithTimeout(asking, min(within/3, askWithin))
		defer cancel()
		if err := n.AwaitReplicas(brief, key); err == nil || FailingOver(err) {
			return err
		}
	}
	t := n.commits.topology
	var failover bool
	var peers []standing
	var all sync.WaitGroup
	if t.cfg.Servers.Mode() == config.ModeSentinel {
		all.Go(func() { failover = t.rosterBySentinels(asking, n).failover })
	}
	if !noReplica {
		peers = t.standings(asking, n)
	}
	all.Wait()
	switch {
	case failover:
		return errFailover
	case slices.Contains(peers, promoted):
		return errPromoted
	case ctx.Err() != nil:
		return &unreplicatedError{why: EndOf(ctx).Error()}
	case !noReplica && !slices.Contains(peers, following):
		n.noReplicaAt.Store(new(time.Now()))
	}
	return nil
}

// standings are those of a master's peers, as far as they answer before ctx ends.
func (t *Topology) standings(ctx context.Context, n *Node) []standing {
	var master serverRole
	if said, _ := gather(ctx, t.cfg.Timeout, []*Node{n}, t.roleOf, func([]serverRole) bool { return true }); len(said) > 0 {
		master = said[0]
	}
	peers := t.rosterOf(n).peers
	standings := make([]standing, len(peers))
	var all sync.WaitGroup
	for i, p := range peers {
		all.Go(func() {
			s, history := t.inquireOf(ctx, p, master.history, 0)
			if out := n.takenOut.Load(); out != nil && slices.Contains(*out, successor{p.address, history}) {
				s = unrelated
			}
			standings[i] = s
		})
	}
	all.Wait()
	return standings
}
