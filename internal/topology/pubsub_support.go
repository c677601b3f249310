package topology

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/reply"
)

// shardedProbeInterval is how often a master is asked again whether it knows sharded messages: it
// can be upgraded and keep its address.
const shardedProbeInterval = time.Minute

// pubSubSupport finds out which kinds of messages the masters support. Only Open and then the
// refresher use it, except that requests read otherMode.
type pubSubSupport struct {
	topology    *Topology
	shards      map[*Node]bool // for each master that has replied, whether it has sharded messages
	shardsAsked time.Time      // when all masters were last queried for shards

	otherMode     atomic.Bool    // a cluster of one shard allows both plain and sharded messages
	otherModeOf   soleMaster     // the master for which otherMode was found out
	otherModeOpen otherModeProbe // the probe whose result no scan has read yet
}

// sharded says for each master how its messages travel (wire-protocol.md §2). The servers of a
// cluster can be of different versions, so each is asked. One that can't answer yet is taken to be
// like the others, and is asked again.
func (p *pubSubSupport) sharded(ctx context.Context, masters []*Node) []bool {
	sharded := make([]bool, len(masters))
	mode := p.topology.cfg.ShardedSubscriptionMode
	if p.topology.cfg.Servers.Mode() != config.ModeCluster || mode == config.ShardedSubscriptionOff {
		return sharded
	}
	if mode == config.ShardedSubscriptionAuto {
		p.probeSharded(ctx, masters)
	}
	others := true
	for _, knows := range p.shards {
		others = others && knows
	}
	for i, n := range masters {
		knows, answered := p.shards[n]
		sharded[i] = knows || !answered && others
	}
	return sharded
}

// probeSharded brings p.shards up to date.
func (p *pubSubSupport) probeSharded(ctx context.Context, masters []*Node) {
	patience := waitForRest
	if len(p.shards) == 0 {
		patience = p.topology.cfg.Timeout
	}
	due := masters
	if time.Since(p.shardsAsked) < shardedProbeInterval {
		due = slices.DeleteFunc(slices.Clone(masters), func(n *Node) bool { _, answered := p.shards[n]; return answered })
	} else {
		p.shardsAsked = time.Now()
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, _ = gather(ctx, patience, due, func(ctx context.Context, n *Node) (bool, error) {
		_, err := p.topology.command(ctx, n, "PUBSUB", "SHARDNUMSUB")
		if err != nil && !reply.Of(err).CommandRefused() {
			return false, err
		}
		knows := err == nil
		n.knowsSharded.Store(&knows) // the next scan takes an answer that is too late for this one
		return knows, nil
	}, func([]bool) bool { return true })
	for _, n := range masters {
		if knows := n.knowsSharded.Swap(nil); knows != nil {
			p.shards[n] = *knows
		}
	}
	// A former master stands in until a present one has answered, so that no scan waits long for that.
	if slices.ContainsFunc(masters, func(n *Node) bool { _, answered := p.shards[n]; return answered }) {
		maps.DeleteFunc(p.shards, func(n *Node, _ bool) bool { return !slices.Contains(masters, n) })
	}
}

// soleMaster is the only master of a cluster, and whether its messages are sharded.
type soleMaster struct {
	node    *Node
	sharded bool
}

// probeOtherMode finds out whether messages can also travel in the mode that is not configured, if
// one master serves all slots. Other clients can take such a cluster for a single server, or for a
// cluster, and that decides their mode. Nobody has asked for the other mode, so a server or an ACL
// that refuses it is no fault. Each master is asked until it has answered once.
func (p *pubSubSupport) probeOtherMode(ctx context.Context) {
	t := p.topology
	l := t.layout.Load()
	if len(l.masters) != 1 || t.cfg.ShardedSubscriptionMode == config.ShardedSubscriptionOff {
		return
	}
	master := soleMaster{l.masters[0], len(l.sharded) > 0 && l.sharded[0]}
	if master == p.otherModeOf {
		return
	}
	err := p.awaitOtherMode(ctx, master)
	r := reply.Of(err)
	if err != nil && (!r.Is() || r.Temporary()) {
		return
	}
	p.otherModeOf = master
	p.otherMode.Store(err == nil)
	if r.Kind == reply.Forbidden {
		t.log.Info("the cluster has one shard, and the user's ACL does not allow both plain and sharded messages; "+
			"so all services must use it in the same mode, as a single server or as a cluster", "server", master.node.address, "error", err)
	}
}

// otherModeProbe is a call of tryOtherMode that can outlast its scan.
type otherModeProbe struct {
	master soleMaster
	answer <-chan error
}

// awaitOtherMode waits only briefly for a later master. If that is silent, the scan must end, so
// that the next one can find its successor. If it is only slow, a later scan takes its answer.
func (p *pubSubSupport) awaitOtherMode(ctx context.Context, master soleMaster) error {
	t := p.topology
	if p.otherModeOf.node == nil || t.discovery == nil {
		return p.tryOtherMode(ctx, master)
	}
	if p.otherModeOpen.master != master {
		answer := make(chan error, 1)
		t.work.Go(func() { answer <- p.tryOtherMode(t.life, master) })
		p.otherModeOpen = otherModeProbe{master, answer}
	}
	select {
	case err := <-p.otherModeOpen.answer:
		p.otherModeOpen = otherModeProbe{}
		return err
	case <-time.After(waitForRest):
		return context.DeadlineExceeded
	}
}

func (p *pubSubSupport) tryOtherMode(ctx context.Context, master soleMaster) error {
	t := p.topology
	ctx, cancel := context.WithTimeout(ctx, t.cfg.Timeout)
	defer cancel()
	if t.proxied { // nobody can use a proxy as a cluster if it refuses this
		if _, err := t.command(ctx, master.node, "CLUSTER", "NODES"); err != nil && reply.Of(err).Kind != reply.Forbidden {
			return err
		}
	}
	link, err := master.node.Server.Conn(ctx)
	if err != nil {
		return err
	}
	_, err = tryChannel(ctx, link, config.Prefixed(config.ChannelPrefix, t.nameAt(master.node)), !master.sharded)
	return err
}
