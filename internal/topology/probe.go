package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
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
		return conn.ErrNoMaster
	}
	failures := make([]error, len(masters))
	var all sync.WaitGroup
	for i, n := range masters {
		all.Go(func() {
			err := t.ping(ctx, n)
			if conn.Broke(err) && ctx.Err() == nil {
				err = t.ping(ctx, n)
			}
			if now := t.node(n.address, n.as); err != nil && now != n { // connecting has met another process
				n, err = now, t.ping(ctx, now)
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

func (t *Topology) ping(ctx context.Context, n *Node) error {
	key := probeKey(t.nameAt(n))
	if err := n.renewNothing(ctx, key); err != nil {
		return t.unlessForeign(n, err)
	}
	if err := n.write(ctx, key); err != nil {
		return err
	}
	return t.connectForGrants(ctx, n)
}

// probe tries a script and the channels of a lock that nobody uses.
func (t *Topology) probe(ctx context.Context, n *Node) error {
	name := t.nameAt(n)
	if err := t.probeScripts(ctx, n, name); err != nil {
		return t.unlessForeign(n, fmt.Errorf("run a first script (locks need EVAL and EVALSHA): %w", err))
	}
	var connecting sync.WaitGroup // beside the rest, which has the same time limit
	var unconnected error
	connecting.Go(func() { unconnected = t.connectForGrants(ctx, n) })
	err := t.probeChannel(ctx, n, config.Prefixed(config.ChannelPrefix, name))
	connecting.Wait()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) { // connecting has ConnectTimeout, and goes on
		return err
	}
	return cmp.Or(err, unconnected)
}

// connectForGrants makes the connection on which grants wait for replicas, because the server may
// take no further one later. Requests and waiters can do without the other connections.
func (t *Topology) connectForGrants(ctx context.Context, n *Node) (err error) {
	if t.Replicates() {
		_, err = n.Server.Exclusive(ctx)
	}
	return err
}

// unlessForeign drops the refusal of a key by a master that has none of the client's locks, because
// their prefix has a hash tag.
func (t *Topology) unlessForeign(n *Node, err error) error {
	if stem := t.mappedStem(); reply.Of(err).KeyForbidden() && hasTag(stem) && t.Master(stem) != n {
		return nil
	}
	return err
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
	link, err := n.Server.Conn(ctx)
	if err != nil {
		return err
	}
	_, err = lua.Run(ctx, link, lua.Renew(locks, lua.Fields{Rests: strings.Repeat("nobody ", len(locks))}, time.Millisecond, false))
	return err
}

// write sets a key that nobody needs.
func (n *Node) write(ctx context.Context, key string) error {
	link, err := n.Server.Conn(ctx)
	if err != nil {
		return err
	}
	return link.Do(ctx, link.B().Set().Key(key).Value("").Px(time.Millisecond).Build()).Error()
}

// probeChannel warns when the user can't publish on a lock's channel, or not listen to it. That is
// no error: locks that poll need no channels.
func (t *Topology) probeChannel(ctx context.Context, n *Node, channel string) error {
	link, err := n.Server.Conn(ctx)
	if err != nil {
		return err
	}
	for _, sharded := range t.configuredMode(t.layout.Load(), channel).each() {
		switch command, err := tryChannel(ctx, link, channel, sharded); {
		case reply.Of(err).Kind == reply.Forbidden:
			t.log.Warn("the user's ACL refuses the messages of locks, so only spin locks work in full; for the others grant "+
				reply.MessagesRule(channel, sharded), "server", n.address, "command", command, "error", err)
		case err != nil:
			t.log.Warn("messages can't wake waiters here, which then ask again by themselves", "server", n.address, "command", command, "error", err)
		}
	}
	return nil
}

// tryChannel publishes on a channel and listens to it. It returns the first command that fails.
func tryChannel(ctx context.Context, link *conn.Conn, channel string, sharded bool) (failed string, err error) {
	b := link.B()
	commands := []rueidis.Completed{
		b.Publish().Channel(channel).Message("").Build(), b.Subscribe().Channel(channel).Build(), b.Unsubscribe().Channel(channel).Build(),
	}
	if sharded {
		commands = []rueidis.Completed{
			b.Spublish().Channel(channel).Message("").Build(), b.Ssubscribe().Channel(channel).Build(), b.Sunsubscribe().Channel(channel).Build(),
		}
	}
	for _, command := range commands {
		name := command.Commands()[0]
		if err := link.Do(context.WithValue(ctx, conn.MayConnect{}, true), command).Error(); err != nil {
			return name, err
		}
	}
	return "", nil
}

// spread is how many slots are tried to tell a cluster's node from a proxy for the whole cluster.
const spread = 24

// probeSlots finds out what is behind a single address. A proxy for a cluster serves all slots, but
// each script must keep to one. A cluster's node serves some slots only. That is an error at once,
// since a part of the locks would fail.
func (t *Topology) probeSlots(ctx context.Context, n *Node) (err error) {
	if t.proxied, err = t.servesAllSlots(ctx, n); t.proxied {
		t.log.Info("the server keeps its keys in the slots of a cluster; renewals are grouped by these", "server", n.address)
		t.pubSub.probeOtherMode(ctx)
	}
	return err
}

// servesAllSlots is false for a server without slots, and fails for one that has only some.
func (t *Topology) servesAllSlots(ctx context.Context, n *Node) (bool, error) {
	if _, err := n.Server.Conn(ctx); err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.Timeout)
	defer cancel()
	keys, names := make([]string, spread), t.probeNames()
	for i := range keys {
		keys[i] = probeKey(names(i))
	}
	try := func(keys ...string) error { // one closed connection says nothing about slots
		if err := n.renewNothing(ctx, keys...); !conn.ClosedByServer(err) {
			return err
		}
		return n.renewNothing(ctx, keys...)
	}
	err := try(keys...)
	if reply.Of(err).CommandRefused() {
		if known := n.mastersKnown(ctx); known != "" {
			return false, fmt.Errorf("%s is a sentinel; describe the servers by config.Sentinel. It knows these masters: %s", n.address, known)
		}
	}
	if !reply.Of(err).KeysRefused() {
		return false, nil // the first script fails in the same way, see Probe
	}
	for _, key := range keys {
		switch err := try(key); {
		case reply.Of(err).Kind == reply.Moved:
			return false, fmt.Errorf("%s %w", n.address, errPartOfCluster)
		case err != nil:
			return false, nil // as above
		}
	}
	return true, nil
}

var errPartOfCluster = errors.New("is a node of a cluster and serves only a part of the slots; describe the servers by config.Cluster")

// mastersKnown are the names of the masters that a sentinel watches; empty if it is none.
func (n *Node) mastersKnown(ctx context.Context) string {
	link, err := n.Server.Conn(ctx)
	if err != nil {
		return ""
	}
	role, err := link.Do(ctx, link.B().Role().Build()).ToArray()
	if err != nil || len(role) != 2 { // other servers say more
		return ""
	}
	names, _ := role[1].AsStrSlice()
	return strings.Join(names, ", ")
}

// nameAt is the name of a lock that a master serves.
func (t *Topology) nameAt(n *Node) string {
	if stem := t.mappedStem(); hasTag(stem) && t.Master(stem) == n {
		return stem
	}
	names := t.probeNames()
	for i := range config.Slots * 8 { // enough to find a master of a single slot
		if name := names(i); t.Master(name) == n {
			return name
		}
	}
	return names(0)
}

// probeStem begins the names of the locks that nobody uses.
const probeStem = "redlatch-probe-"

// probeNames numbers names that nobody uses, in all slots.
func (t *Topology) probeNames() func(i int) string {
	stem := t.mappedStem()
	if hasTag(stem) {
		stem = probeStem
	}
	return func(i int) string { return stem + strconv.Itoa(i) }
}

// mappedStem is probeStem with the prefix of the name mapper, if that adds one: the user may have
// rights for such names only.
func (t *Topology) mappedStem() (stem string) {
	stem = probeStem
	defer func() { _ = recover() }() // a mapper need not expect other names than its program's
	if mapped, err := t.cfg.MapName(stem); err == nil && strings.HasSuffix(mapped, stem) && config.SlotSafe(mapped) == nil {
		return mapped
	}
	return stem
}

func hasTag(name string) bool { return strings.Contains(name, "{") }

// probeKey is in the slot of a lock, and a key that a user of locks must be allowed to touch.
func probeKey(name string) string { return config.Prefixed(config.UnlockLatchPrefix, name) }
