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

// shardedProbeInterval is how often each master is tested for sharded pub/sub. The test is repeated
// because a server can be upgraded and keep its address.
const shardedProbeInterval = time.Minute

// pubSubSupport detects which pub/sub modes the masters support. It needs no mutex: after Open,
// only the refresher uses it, except that requests read the atomic otherMode.
type pubSubSupport struct {
	topology    *Topology
	shards      map[*Node]bool // whether each master that has replied supports sharded pub/sub
	lastQueried time.Time      // when probeSharded last queried all masters

	otherMode    atomic.Bool    // the cluster's only master allows both plain and sharded pub/sub
	otherModeOf  soleMaster     // the master that otherMode describes
	pendingProbe otherModeProbe // the probe whose result no scan has read yet
}

// sharded returns, for each master, whether to use sharded pub/sub (wire-protocol.md §2). Each
// master is queried, because the nodes of a cluster can run different versions. A master that has
// not replied yet is assumed to be like the other masters, and is queried again in the next scan.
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
	for _, supported := range p.shards {
		others = others && supported
	}
	for i, n := range masters {
		supported, replied := p.shards[n]
		sharded[i] = supported || !replied && others
	}
	return sharded
}

// probeSharded queries masters for their support of sharded pub/sub, and updates p.shards.
func (p *pubSubSupport) probeSharded(ctx context.Context, masters []*Node) {
	timeout := gracePeriod
	if len(p.shards) == 0 {
		timeout = p.topology.cfg.Timeout
	}
	due := masters
	if time.Since(p.lastQueried) < shardedProbeInterval {
		due = slices.DeleteFunc(slices.Clone(masters), func(n *Node) bool { _, replied := p.shards[n]; return replied })
	} else {
		p.lastQueried = time.Now()
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, _ = gather(ctx, timeout, due, func(ctx context.Context, n *Node) (bool, error) {
		_, err := p.topology.command(ctx, n, "PUBSUB", "SHARDNUMSUB")
		if err != nil && !reply.Of(err).CommandRefused() {
			return false, err
		}
		supported := err == nil
		n.shardedReply.Store(&supported) // if the reply is too late for this scan, the next scan reads it
		return supported, nil
	}, func([]bool) bool { return true })
	for _, n := range masters {
		if supported := n.shardedReply.Swap(nil); supported != nil {
			p.shards[n] = *supported
		}
	}
	// Keep the results of former masters until a current master has replied. With an empty
	// p.shards, the next scan could wait for a full command timeout.
	if slices.ContainsFunc(masters, func(n *Node) bool { _, replied := p.shards[n]; return replied }) {
		maps.DeleteFunc(p.shards, func(n *Node, _ bool) bool { return !slices.Contains(masters, n) })
	}
}

// soleMaster is the only master of a cluster, and whether its messages are sharded.
type soleMaster struct {
	node    *Node
	sharded bool
}

// probeOtherMode tests whether a cluster with one master also allows the pub/sub mode that is not
// configured. Other clients may treat such a cluster as a single server or as a cluster, so they
// may use either mode. A refusal is not an error, because the user did not request the other mode.
// Each scan repeats the test until the master has given a definite reply.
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

// otherModeProbe is a background call of tryOtherMode, which may finish after the scan that started
// it.
type otherModeProbe struct {
	master soleMaster
	result <-chan error
}

// awaitOtherMode returns the result of tryOtherMode. After a change of master it waits only for
// gracePeriod, so that a silent master cannot block the scans that would find its successor. If the
// master is only slow, a later scan reads the result.
func (p *pubSubSupport) awaitOtherMode(ctx context.Context, master soleMaster) error {
	t := p.topology
	if p.otherModeOf.node == nil || t.discovery == nil {
		return p.tryOtherMode(ctx, master)
	}
	if p.pendingProbe.master != master {
		result := make(chan error, 1)
		t.work.Go(func() { result <- p.tryOtherMode(t.life, master) })
		p.pendingProbe = otherModeProbe{master, result}
	}
	select {
	case err := <-p.pendingProbe.result:
		p.pendingProbe = otherModeProbe{}
		return err
	case <-time.After(gracePeriod):
		return context.DeadlineExceeded
	}
}

func (p *pubSubSupport) tryOtherMode(ctx context.Context, master soleMaster) error {
	t := p.topology
	ctx, cancel := context.WithTimeout(ctx, t.cfg.Timeout)
	defer cancel()
	if t.proxied { // no client can use a proxy as a cluster if the proxy lacks CLUSTER NODES
		if _, err := t.command(ctx, master.node, "CLUSTER", "NODES"); err != nil && reply.Of(err).Kind != reply.Forbidden {
			return err
		}
	}
	link, err := master.node.Server.Conn(ctx)
	if err != nil {
		return err
	}
	_, err = tryChannel(ctx, link, config.Prefixed(config.ChannelPrefix, t.probeNameAt(master.node)), !master.sharded)
	return err
}
