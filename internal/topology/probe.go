package topology

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/lua"
)

// Probe tries on every master what locks need, and returns what became of each.
func Probe(ctx context.Context, t *Topology) []error {
	masters := t.Masters()
	results := make(chan error, len(masters))
	for _, n := range masters {
		go func() { results <- t.probe(ctx, n) }()
	}
	failures := make([]error, len(masters))
	for i := range failures {
		failures[i] = <-results
	}
	return failures
}

// Ping runs a script on every master and writes a key there that ends at once. It says which of
// them refuse that: they may be replicas, or full.
func Ping(ctx context.Context, t *Topology) error {
	masters := t.Masters()
	if len(masters) == 0 {
		t.RequestRefresh()
		return ErrNoMaster
	}
	failures := make([]error, len(masters))
	var all sync.WaitGroup
	for i, n := range masters {
		all.Go(func() {
			key := probeKey(t.nameAt(n))
			err := n.renewNothing(ctx, key)
			if err == nil {
				err = n.write(ctx, key)
			}
			if err = t.noticed(n, err); err != nil && !strings.Contains(err.Error(), n.address) {
				err = fmt.Errorf("%s: %w", n.address, err)
			}
			failures[i] = err
		})
	}
	all.Wait()
	return errors.Join(failures...)
}

// probe tries a script and the channels of a lock that nobody uses.
func (t *Topology) probe(ctx context.Context, n *Node) error {
	name := t.nameAt(n)
	if err := t.probeScripts(ctx, n, name); err != nil {
		return fmt.Errorf("run a first script (locks need EVAL and EVALSHA): %w", err)
	}
	return t.probeChannel(ctx, n, config.Prefixed(config.ChannelPrefix, name))
}

// probeScripts also finds out whether a script may have the keys of several locks. Where it may
// not, each key must be a literal.
func (t *Topology) probeScripts(ctx context.Context, n *Node, name string) error {
	err := n.renewNothing(ctx, probeKey(name), probeKey(name)+":2")
	if !reply.Of(err).KeysRefused() {
		return err
	}
	if err = n.renewNothing(ctx, probeKey(name)); err == nil {
		t.literal.Store(true)
		t.log.Info("the server reads scripts before they run; each lock is renewed by a script of its own", "server", n.address)
	}
	return err
}

// renewNothing renews locks that nobody holds, as the watchdog does it for others.
func (n *Node) renewNothing(ctx context.Context, locks ...string) error {
	conn, err := n.conn(ctx)
	if err != nil {
		return err
	}
	_, err = lua.Run(ctx, conn, lua.Renew(locks, lua.Fields{Rests: strings.Repeat("nobody ", len(locks))}, time.Millisecond, false))
	return err
}

// write sets a key that nobody needs.
func (n *Node) write(ctx context.Context, key string) error {
	conn, err := n.conn(ctx)
	if err != nil {
		return err
	}
	return conn.Do(ctx, conn.B().Set().Key(key).Value("").Px(time.Millisecond).Build()).Error()
}

// probeChannel fails when the user may not publish on a lock's channel, or not listen to it. A
// server without channels is enough for locks that poll.
func (t *Topology) probeChannel(ctx context.Context, n *Node, channel string) error {
	conn, err := n.conn(ctx)
	if err != nil {
		return err
	}
	for verb := range strings.FieldsSeq(t.PublishCommands(channel)) {
		b := conn.B()
		commands := []rueidis.Completed{
			b.Publish().Channel(channel).Message("").Build(), b.Subscribe().Channel(channel).Build(), b.Unsubscribe().Channel(channel).Build(),
		}
		if verb == "SPUBLISH" {
			commands = []rueidis.Completed{
				b.Spublish().Channel(channel).Message("").Build(), b.Ssubscribe().Channel(channel).Build(), b.Sunsubscribe().Channel(channel).Build(),
			}
		}
		for _, command := range commands {
			name := command.Commands()[0]
			err := conn.Do(context.WithValue(ctx, mayConnect{}, true), command).Error()
			if reply.Of(err).Kind == reply.Forbidden {
				return fmt.Errorf("%s %s: %w", name, channel, err)
			}
			if err != nil {
				t.log.Warn("messages can't wake waiters here, which then ask again by themselves", "server", n.address, "command", name, "error", err)
				break
			}
		}
	}
	return nil
}

// spread is how many slots are tried to tell a cluster's node from a proxy for the whole cluster.
const spread = 24

// probeSlots finds out what is behind a single address. A proxy for a cluster serves all slots, but
// each script must keep to one. A cluster's node serves some slots only. That is an error at once,
// since a part of the locks would fail.
func (t *Topology) probeSlots(ctx context.Context, n *Node) error {
	if _, err := n.conn(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.Timeout)
	defer cancel()
	keys := make([]string, spread)
	for i := range keys {
		keys[i] = probeKey(probeName(i))
	}
	err := n.renewNothing(ctx, keys...)
	if reply.Of(err).CommandRefused() {
		if known := n.mastersKnown(ctx); known != "" {
			return fmt.Errorf("%s is a sentinel; describe the servers by config.Sentinel. It knows these masters: %s", n.address, known)
		}
	}
	if !reply.Of(err).KeysRefused() {
		return nil // the first script fails in the same way, see Probe
	}
	for _, key := range keys {
		switch err := n.renewNothing(ctx, key); {
		case reply.Of(err).Kind == reply.Moved:
			return fmt.Errorf("%s is a node of a cluster and serves only a part of the slots; describe the servers by config.Cluster", n.address)
		case err != nil:
			return nil // as above
		}
	}
	t.proxied = true
	t.log.Info("the server keeps its keys in the slots of a cluster; renewals are grouped by these", "server", n.address)
	return nil
}

// mastersKnown are the names of the masters that a sentinel watches; empty if it is none.
func (n *Node) mastersKnown(ctx context.Context) string {
	conn, err := n.conn(ctx)
	if err != nil {
		return ""
	}
	role, err := conn.Do(ctx, conn.B().Role().Build()).ToArray()
	if err != nil || len(role) != 2 { // other servers say more
		return ""
	}
	names, _ := role[1].AsStrSlice()
	return strings.Join(names, ", ")
}

// nameAt is the name of a lock that a master serves.
func (t *Topology) nameAt(n *Node) string {
	for i := range config.Slots * 8 { // enough to find a master of a single slot
		if name := probeName(i); t.Master(name) == n {
			return name
		}
	}
	return probeName(0)
}

func probeName(i int) string { return "redlatch-probe-" + strconv.Itoa(i) }

// probeKey is in the slot of a lock, and a key that a user of locks must be allowed to touch.
func probeKey(name string) string { return config.Prefixed(config.UnlockLatchPrefix, name) }
