package topology

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/reply"
)

// pubSubMode says how the messages of a lock travel. Who listens in one mode does not get what is
// published in the other.
type pubSubMode uint8

const (
	plainMode pubSubMode = iota
	shardedMode
	bothModes
)

// each has one element for each mode, which is true for the sharded one.
func (w pubSubMode) each() []bool {
	return [...][]bool{plainMode: {false}, shardedMode: {true}, bothModes: {true, false}}[w]
}

// configuredMode is the mode that a Redisson with the same configuration uses for a key or a
// channel, or both if the config asks for that.
func (t *Topology) configuredMode(l *routes, key string) pubSubMode {
	switch {
	case !l.shards(l.slot(key)):
		return plainMode
	case t.cfg.PlainAndSharded:
		return bothModes
	default:
		return shardedMode
	}
}

// modeOf is the mode that this client uses for a key or a channel.
func (t *Topology) modeOf(l *routes, key string) pubSubMode {
	if len(l.masters) == 1 && t.otherMode.Load() {
		return bothModes
	}
	return t.configuredMode(l, key)
}

// Sharded says whether a Redisson with the same configuration sends a lock's messages by SPUBLISH.
func (t *Topology) Sharded(key string) bool {
	return t.configuredMode(t.layout.Load(), key) != plainMode
}

// BothWays says whether this client uses plain and sharded messages for a lock.
func (t *Topology) BothWays(key string) bool { return t.modeOf(t.layout.Load(), key) == bothModes }

// soleMaster is the only master of a cluster, and whether its messages are sharded.
type soleMaster struct {
	node    *Node
	sharded bool
}

// probeOtherMode finds out whether messages can also travel in the mode that is not configured, if
// one master serves all slots. Other clients can take such a cluster for a single server, or for a
// cluster, and that decides their mode. Nobody has asked for the other mode, so a server or an ACL
// that refuses it is no fault. Each master is asked until it has answered once.
func (t *Topology) probeOtherMode(ctx context.Context) {
	l := t.layout.Load()
	if len(l.masters) != 1 || t.cfg.ShardedSubscriptionMode == config.ShardedSubscriptionOff {
		return
	}
	master := soleMaster{l.masters[0], len(l.sharded) > 0 && l.sharded[0]}
	if master == t.otherModeOf {
		return
	}
	err := t.awaitOtherMode(ctx, master)
	r := reply.Of(err)
	if err != nil && (!r.Is() || r.Temporary()) {
		return
	}
	t.otherModeOf = master
	t.otherMode.Store(err == nil)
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
func (t *Topology) awaitOtherMode(ctx context.Context, master soleMaster) error {
	if t.otherModeOf.node == nil || t.discover == nil {
		return t.tryOtherMode(ctx, master)
	}
	if t.otherModeOpen.master != master {
		answer := make(chan error, 1)
		t.follower.Go(func() { answer <- t.tryOtherMode(t.life, master) })
		t.otherModeOpen = otherModeProbe{master, answer}
	}
	select {
	case err := <-t.otherModeOpen.answer:
		t.otherModeOpen = otherModeProbe{}
		return err
	case <-time.After(waitForRest):
		return context.DeadlineExceeded
	}
}

func (t *Topology) tryOtherMode(ctx context.Context, master soleMaster) error {
	ctx, cancel := context.WithTimeout(ctx, t.cfg.Timeout)
	defer cancel()
	if t.proxied { // nobody can use a proxy as a cluster if it refuses this
		if _, err := t.command(ctx, master.node, "CLUSTER", "NODES"); err != nil && reply.Of(err).Kind != reply.Forbidden {
			return err
		}
	}
	link, err := master.node.Conn(ctx)
	if err != nil {
		return err
	}
	_, err = tryChannel(ctx, link, config.Prefixed(config.ChannelPrefix, t.nameAt(master.node)), !master.sharded)
	return err
}
