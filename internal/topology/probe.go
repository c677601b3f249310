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

// Probe tests on every master that the scripts and channels of locks work. It returns one error or
// nil per master, in no particular order.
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

// Ping runs a script and writes a short-lived key on every master. The error names each master that
// fails, for example because it has become a replica or is out of memory.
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
			if now := t.node(n.address, n.as); err != nil && now != n {
				// The node was replaced while connecting.
				n, err = now, t.ping(ctx, now)
			}
			if err = t.noteFailure(n, err); err != nil && !strings.Contains(err.Error(), n.address) {
				err = fmt.Errorf("%s: %w", n.address, err)
			}
			failures[i] = err
		})
	}
	all.Wait()
	return errors.Join(failures...)
}

func (t *Topology) ping(ctx context.Context, n *Node) error {
	key := probeKey(t.probeNameAt(n))
	if err := n.renewNothing(ctx, key); err != nil {
		return t.ignoreIfUnused(n, err)
	}
	if err := n.write(ctx, key); err != nil {
		return err
	}
	return t.connectForGrants(ctx, n)
}

// probe tests scripts and channels on one master, with the name of an unused lock.
func (t *Topology) probe(ctx context.Context, n *Node) error {
	name := t.probeNameAt(n)
	if err := t.probeScripts(ctx, n, name); err != nil {
		return t.ignoreIfUnused(n, fmt.Errorf("run a first script (locks need EVAL and EVALSHA): %w", err))
	}
	if t.slotsUnknown.Load() {
		if err := t.probeSlots(ctx, n); err != nil {
			return err
		}
	}
	var connecting sync.WaitGroup // connect during the channel test, because both share one deadline
	var connectErr error
	connecting.Go(func() { connectErr = t.connectForGrants(ctx, n) })
	err := t.probeChannel(ctx, n, config.Prefixed(config.ChannelPrefix, name))
	connecting.Wait()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		// Not a failure: the dial continues until ConnectTimeout.
		return err
	}
	return cmp.Or(err, connectErr)
}

// connectForGrants opens the connection on which grants wait for replicas. It is opened early,
// because the server may reach its connection limit later. The other additional connections can
// wait, because requests and waiters also work without them.
func (t *Topology) connectForGrants(ctx context.Context, n *Node) (err error) {
	if t.Replicates() {
		_, err = n.Server.Exclusive(ctx)
	}
	return err
}

// ignoreIfUnused returns err, or nil if err is an ACL error about a key at a master that the client
// never uses. If the name mapper's prefix has a hash tag, all locks are on one master, and the
// other masters are unused.
func (t *Topology) ignoreIfUnused(n *Node, err error) error {
	if prefix := t.mappedProbePrefix(); reply.Of(err).KeyForbidden() && hasTag(prefix) && t.Master(prefix) != n {
		return nil
	}
	return err
}

// probeScripts tests that the master runs scripts. If the master accepts a script for one lock but
// not for two locks, probeScripts sets t.literal.
func (t *Topology) probeScripts(ctx context.Context, n *Node, name string) error {
	err := n.renewNothing(ctx, probeKey(name), probeKey(name)+":2")
	if !reply.Of(err).KeysRefused() {
		return err
	}
	if err := n.renewNothing(ctx, probeKey(name)); err != nil {
		return err
	}
	// The first error may have had a passing cause.
	if err := n.renewNothing(ctx, probeKey(name), probeKey(name)+":2"); !reply.Of(err).KeysRefused() {
		return err
	}
	t.literal.Store(true)
	t.log.Info("the server reads scripts before they run; each lock is renewed by a script of its own", "server", n.address)
	return nil
}

// renewNothing runs the watchdog's renewal script on unused locks, as a test that changes no data.
func (n *Node) renewNothing(ctx context.Context, locks ...string) error {
	link, err := n.Server.Conn(ctx)
	if err != nil {
		return err
	}
	_, err = lua.Run(ctx, link, renewalOfNothing(locks...))
	return err
}

func renewalOfNothing(locks ...string) lua.Call[[]bool] {
	return lua.Renew(locks, lua.Fields{Rests: strings.Repeat("nobody ", len(locks))}, time.Millisecond, false)
}

// write tests that the server accepts writes, by setting a key that expires after a millisecond.
func (n *Node) write(ctx context.Context, key string) error {
	link, err := n.Server.Conn(ctx)
	if err != nil {
		return err
	}
	return link.Do(ctx, link.B().Set().Key(key).Value("").Px(time.Millisecond).Build()).Error()
}

// probeChannel logs a warning if the Redis user cannot publish or subscribe to a lock's channel. It
// returns no error in that case, because locks that poll need no channels.
func (t *Topology) probeChannel(ctx context.Context, n *Node, channel string) error {
	link, err := n.Server.Conn(ctx)
	if err != nil {
		return err
	}
	for _, sharded := range t.configuredMode(t.layout.Load(), channel).shardedFlags() {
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

// tryChannel publishes, subscribes and unsubscribes on a channel. It returns the name and the error
// of the first command that fails.
func tryChannel(ctx context.Context, link rueidis.CommandClient, channel string, sharded bool) (failed string, err error) {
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

// probeNameAt returns an unused lock name whose slot the master n serves.
func (t *Topology) probeNameAt(n *Node) string {
	if prefix := t.mappedProbePrefix(); hasTag(prefix) && t.Master(prefix) == n {
		return prefix
	}
	names := t.probeNames()
	for i := range config.Slots * 8 { // enough tries even for a master that serves only one slot
		if name := names(i); t.Master(name) == n {
			return name
		}
	}
	return names(0)
}

// probePrefix is the prefix of the lock names that probes use.
const probePrefix = "redlatch-probe-"

// probeNames returns a function that generates the i-th unused lock name. The names are spread over
// all slots.
func (t *Topology) probeNames() func(i int) string {
	prefix := t.mappedProbePrefix()
	if hasTag(prefix) {
		prefix = probePrefix
	}
	return func(i int) string { return prefix + strconv.Itoa(i) }
}

// mappedProbePrefix returns probePrefix, preceded by the name mapper's prefix if there is one. The
// ACL may allow only names with the mapper's prefix.
func (t *Topology) mappedProbePrefix() (prefix string) {
	prefix = probePrefix
	defer func() { _ = recover() }() // a mapper may panic on a name that its program never uses
	if mapped, err := t.cfg.MapName(prefix); err == nil && strings.HasSuffix(mapped, prefix) && config.SlotSafe(mapped) == nil {
		return mapped
	}
	return prefix
}

func hasTag(name string) bool { return strings.Contains(name, "{") }

// probeKey returns the key that probes use for a lock name. The key is in the lock's slot, and any
// ACL that allows the lock must also allow this key.
func probeKey(name string) string { return config.Prefixed(config.UnlockLatchPrefix, name) }
