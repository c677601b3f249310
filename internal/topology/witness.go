package topology

import (
	"context"
	"slices"
	"sync"
	"time"
)

// RuleOutFailover is [Node.AwaitReplicas] for a write that has no time for a replica that hangs,
// and counts without it. If replicas do not acknowledge at once, they and those who would promote
// them are asked. Only a witness of a failover who answers within the time makes an error.
func (n *Node) RuleOutFailover(ctx context.Context, key string, within time.Duration) error {
	if last := n.desertedAt.Load(); last != nil && time.Since(*last) < within {
		return nil // or thousands of holds would wait for a silent replica, one pipeline after the other
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	brief, cancelBrief := context.WithTimeout(ctx, min(within/3, askWithin))
	defer cancelBrief()
	if err := n.AwaitReplicas(brief, key); err == nil || FailingOver(err) {
		return err
	}
	failover, peers := n.commits.topology.askWitnesses(ctx, n)
	switch {
	case failover:
		return errFailover
	case slices.Contains(peers, promoted):
		return errPromoted
	case !slices.Contains(peers, following):
		now := time.Now()
		n.desertedAt.Store(&now)
	}
	return nil
}

// askWitnesses is inquire for a caller in a hurry: it asks all at once, and no longer than ctx.
func (t *Topology) askWitnesses(ctx context.Context, n *Node) (failover bool, standings []standing) {
	var all sync.WaitGroup
	all.Go(func() {
		failover = askOne(ctx, t, n, func(context.Context, *Node) (bool, error) { return t.askArbiters(n).failover, nil })
	})
	own, peers := askOne(ctx, t, n, t.roleOf), t.rosterOf(n).peers
	standings = make([]standing, len(peers))
	for i, p := range peers {
		all.Go(func() {
			s, history := t.inquireOf(ctx, p, own.history, 0)
			if out := n.takenOut.Load(); out != nil && slices.Contains(*out, successor{p.address, history}) {
				s = unrelated
			}
			standings[i] = s
		})
	}
	all.Wait()
	return failover, standings
}

// askOne is gather for one node. Without an answer, it returns the zero value.
func askOne[T any](ctx context.Context, t *Topology, n *Node, ask func(context.Context, *Node) (T, error)) (answer T) {
	if answers, _ := gather(ctx, t.cfg.Timeout, []*Node{n}, ask, func([]T) bool { return true }); len(answers) > 0 {
		answer = answers[0]
	}
	return answer
}
