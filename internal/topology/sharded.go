package topology

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/reply"
)

// shardedProbeInterval is how often a master is asked again whether it knows sharded messages: it
// can be upgraded and keep its address.
const shardedProbeInterval = time.Minute

// sharded says for each master how its messages travel (wire-protocol.md §2). The servers of a
// cluster can be of different versions, so each is asked. One that can't answer yet is taken to be
// like the others, and is asked again.
func (t *Topology) sharded(ctx context.Context, masters []*Node) []bool {
	sharded := make([]bool, len(masters))
	mode := t.cfg.ShardedSubscriptionMode
	if t.cfg.Servers.Mode() != config.ModeCluster || mode == config.ShardedSubscriptionOff {
		return sharded
	}
	if mode == config.ShardedSubscriptionAuto {
		t.probeSharded(ctx, masters)
	}
	others := true
	for _, knows := range t.shards {
		others = others && knows
	}
	for i, n := range masters {
		knows, answered := t.shards[n]
		sharded[i] = knows || !answered && others
	}
	return sharded
}

// probeSharded brings t.shards up to date.
func (t *Topology) probeSharded(ctx context.Context, masters []*Node) {
	patience := waitForRest
	if len(t.shards) == 0 {
		patience = t.cfg.Timeout
	}
	due := masters
	if time.Since(t.shardsAsked) < shardedProbeInterval {
		due = slices.DeleteFunc(slices.Clone(masters), func(n *Node) bool { _, answered := t.shards[n]; return answered })
	} else {
		t.shardsAsked = time.Now()
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, _ = gather(ctx, patience, due, func(ctx context.Context, n *Node) (bool, error) {
		_, err := t.command(ctx, n, "PUBSUB", "SHARDNUMSUB")
		if err != nil && !reply.Of(err).CommandRefused() {
			return false, err
		}
		knows := err == nil
		n.knowsSharded.Store(&knows) // the next scan takes an answer that is too late for this one
		return knows, nil
	}, func([]bool) bool { return true })
	for _, n := range masters {
		if knows := n.knowsSharded.Swap(nil); knows != nil {
			t.shards[n] = *knows
		}
	}
	// A former master stands in until a present one has answered, so that no scan waits long for that.
	if slices.ContainsFunc(masters, func(n *Node) bool { _, answered := t.shards[n]; return answered }) {
		maps.DeleteFunc(t.shards, func(n *Node, _ bool) bool { return !slices.Contains(masters, n) })
	}
}
