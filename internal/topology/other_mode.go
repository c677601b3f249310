package topology

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/refusal"
	"github.com/redlatch/redlatch/internal/reply"
)

// otherMode tracks whether a cluster with one master also allows the pub/sub mode that is not
// configured. Other clients may treat such a cluster as a single server or as a cluster, so they
// may use either mode. A refusal is not an error, because the user did not request the other mode.
type otherMode struct {
	topology  *Topology
	started   sync.Once
	requested chan struct{} // holds at most one pending request for a probe
	refusals  refusal.Record
	allowed   atomic.Bool
	awaitsUse atomic.Bool  // the pause is over, so the next message causes a probe
	passed    atomic.Int64 // counts the successful probes
}

// start runs the first probe when the client first sees a cluster of one shard, and leaves later
// probes to a goroutine.
func (o *otherMode) start(ctx context.Context) {
	if o.soleMaster() == nil {
		return
	}
	o.started.Do(func() {
		o.probe(ctx, false)
		o.topology.work.Go(o.run)
	})
}

// soleMaster returns the master to probe, or nil if the other mode is of no use.
func (o *otherMode) soleMaster() *Node {
	t := o.topology
	if masters := t.Masters(); len(masters) == 1 && t.Clustered() && t.cfg.ShardedSubscriptionMode != config.ShardedSubscriptionOff {
		return masters[0]
	}
	return nil
}

// requestProbe never blocks.
func (o *otherMode) requestProbe() {
	select {
	case o.requested <- struct{}{}:
	default:
	}
}

// noteUse says that the client may publish a message now. It never blocks.
func (o *otherMode) noteUse() {
	if o.awaitsUse.Load() {
		o.requestProbe()
	}
}

// run probes the mode on request, and at once after a first refusal. A believed refusal is probed
// only along with real work, because each probe opens a connection.
func (o *otherMode) run() {
	life := o.topology.life
	for {
		var due <-chan time.Time
		if in, refused := o.refusals.NextProbe(); refused && !o.awaitsUse.Load() {
			due = time.After(in)
		}
		select {
		case <-due:
			if o.refusals.State() == refusal.Believed {
				o.awaitsUse.Store(true)
				continue
			}
		case <-o.requested:
		case <-life.Done():
			return
		}
		o.awaitsUse.Store(false)
		o.probe(life, true)
		if o.refusals.State() != refusal.Doubted { // bounds the probes, however many waiters are refused
			conn.Sleep(life, refusal.MinPause)
		}
	}
}

// probe tries the other mode, and records the result. Each failure is probed again, but a master
// that can't be asked keeps the previous result.
func (o *otherMode) probe(ctx context.Context, aside bool) {
	t, n := o.topology, o.soleMaster()
	if n == nil {
		o.refusals.Clear()
		return
	}
	err := o.try(ctx, n, aside)
	if err == nil {
		o.refusals.Clear()
		o.allowed.Store(true)
		o.passed.Add(1)
		return
	}
	before := o.refusals.State()
	after := o.refusals.Refused(0)
	if after == refusal.Believed && refusal.Is(err) {
		o.allowed.Store(false)
	}
	if before == refusal.Doubted && reply.Of(err).Kind == reply.Forbidden {
		t.log.Info("the cluster has one shard, and the user's ACL does not allow both plain and sharded messages; "+
			"so all services must use it in the same mode, as a single server or as a cluster", "server", n.address, "error", err)
	}
}

// try sends the commands of the other mode. With aside it opens a connection for them, because a
// proxy may close the connection at an unknown command, and lock requests would fail.
func (o *otherMode) try(ctx context.Context, n *Node, aside bool) error {
	t := o.topology
	link, err := n.Server.Conn(ctx)
	if err != nil {
		return err
	}
	var client rueidis.CommandClient = link
	switch {
	case aside && t.cfg.Servers.Mode() == config.ModeExternal: // only the user's client can dial
		dedicated, release := link.Client.Dedicate()
		defer release()
		defer dedicated.Close()
		client = dedicated
	case aside:
		if link, err = n.connect(ctx, true); err != nil {
			return err
		}
		defer link.Close()
		client = link.Client
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.Timeout)
	defer cancel()
	if t.proxied.Load() { // no client can use a proxy as a cluster if the proxy lacks CLUSTER NODES
		err := client.Do(ctx, client.B().ClusterNodes().Build()).Error()
		if reply.Of(err).Kind == reply.Forbidden { // if the ACL keeps refusing, other users may have the right
			err = client.Do(ctx, client.B().ClusterNodes().Build()).Error()
		}
		if err != nil && reply.Of(err).Kind != reply.Forbidden {
			return err
		}
	}
	channel := config.Prefixed(config.ChannelPrefix, t.probeNameAt(n))
	_, err = t.tryChannel(ctx, client, channel, !t.Sharded(channel))
	return err
}
