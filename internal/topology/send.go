package topology

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/replication"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/lua"
)

// maxHops bounds how often one request follows MOVED or ASK.
const maxHops = 5

// Route is where one try of a request goes.
type Route struct {
	topology *Topology
	node     *Node
	master   *Node // of the request's key when the try began; node differs after a redirect
	asking   bool  // the redirect was ASK, so the request needs ASKING before it
}

// Node returns the node that gets the try.
func (r Route) Node() *Node { return r.node }

// Sender sends a call to the node of a route, once.
type Sender[T any] func(context.Context, Route, lua.Call[T]) (T, error)

// Send takes a call to the master of its keys, and returns the reply with the last node that got
// the call. ctx bounds all tries.
//
// Send repeats a call only if the server ran nothing, because a slot is moving or the layout is out
// of date. After an error the call may have taken effect, unless the error is a
// [conn.NotSentError], [conn.ErrNoMaster], or a reply that rules an effect out.
func Send[T any](ctx context.Context, t *Topology, call lua.Call[T], send Sender[T]) (v T, by *Node, err error) {
	var firstFailure time.Time
	for try, key := 0, call.Keys[0]; ; try++ {
		master := t.Master(key)
		if v, by, err = hop(ctx, t, master, call, send); err == nil {
			return v, by, nil
		}
		if try == 0 {
			firstFailure = time.Now()
		}
		switch r := reply.Of(err); {
		case r.Kind == reply.TryAgain || t.discovery != nil && r.Address() != "":
			if !sleepTillKeysMoved(ctx, try) {
				return v, by, err
			}
		case !conn.NotSent(err) && (!r.RanNothing() || !r.LayoutChanged()):
			return v, by, err
		case !t.awaitOtherMaster(ctx, key, master, err, firstFailure):
			return v, by, err
		}
	}
}

// Run is [Send] with [Direct], for callers that need only the reply.
func Run[T any](ctx context.Context, t *Topology, call lua.Call[T]) (T, error) {
	v, _, err := Send(ctx, t, call, Direct[T])
	return v, err
}

// hop sends a call to a master, and then to the nodes that MOVED and ASK name.
func hop[T any](ctx context.Context, t *Topology, master *Node, call lua.Call[T], send Sender[T]) (v T, by *Node, err error) {
	if master == nil {
		t.RequestRefresh()
		return v, nil, conn.ErrNoMaster
	}
	to := Route{topology: t, node: master, master: master}
	for hops := 0; ; hops++ {
		if v, err = send(ctx, to, call); err == nil {
			return v, to.node, nil
		}
		next, asking := t.redirected(to.node, err)
		if next == nil || hops == maxHops {
			return v, to.node, t.noticed(to.node, err)
		}
		to.node, to.asking = next, asking
	}
}

// Replicated is the [Sender] for a call that may grant a lock. It waits until replicas have the
// write, where the topology has any. If they do not confirm the write, Replicated returns the grant
// together with an error that wraps [replication.ErrNotReplicated].
func Replicated(ctx context.Context, to Route, call lua.Call[lua.Grant]) (lua.Grant, error) {
	if !to.topology.Replicates() || to.node.Writes.NeedsNoWait() {
		return Direct(ctx, to, call)
	}
	return to.node.Writes.Commit(ctx, call, to.master.Writes, to.asking)
}

// Direct is the [Sender] that waits for no replica.
func Direct[T any](ctx context.Context, to Route, call lua.Call[T]) (T, error) {
	link, err := to.node.Server.Conn(ctx)
	if err == nil && to.outdated(call.Keys[0]) { // connecting can take seconds
		err = to.node.Server.NotSent(replication.ErrRerouted)
	}
	if err != nil {
		var none T
		return none, err
	}
	if lone := to.node.Server.AcquireSynchronous(ctx, link); lone != nil {
		defer to.node.Server.ReleaseSynchronous(time.Now())
		link = lone
	}
	if to.asking {
		return lua.RunAsking(ctx, link, call)
	}
	return lua.Run(ctx, link, call)
}

// outdated reports whether a key has got a new master since the try began, other than the route's
// node.
func (r Route) outdated(key string) bool {
	now := r.topology.Master(key)
	return now != r.master && now != r.node
}

// awaitOtherMaster is for a request of which nothing ran, because of err. It says whether to send
// it again: its key has another master than the one named, now or after the refresher has asked
// once more. So a single attempt does not fail for an old layout. During a failover it is worth
// another try in any case. troubled is as in awaitRefresh.
func (t *Topology) awaitOtherMaster(ctx context.Context, key string, named *Node, err error, troubled time.Time) bool {
	if t.Master(key) != named {
		return ctx.Err() == nil
	}
	if replication.AwaitsReplicas(err) && !replication.FailingOver(err) || conn.AsRestartDelay(err) != nil {
		return false
	}
	if limit, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, limit.Add(-timeForReply))
		defer cancel()
	}
	demoted := reply.Of(err).Kind == reply.ReadOnly || errors.Is(err, replication.ErrRerouted) || replication.FailingOver(err)
	if demoted && named.followsAddress() {
		brief, cancel := context.WithDeadline(ctx, troubled.Add(t.cfg.Timeout/2))
		defer cancel()
		named.monitor.awaitCheck(brief)
		if t.Master(key) != named {
			return ctx.Err() == nil
		}
	}
	return t.discovery != nil && t.refresher.await(ctx, troubled, nil) && (t.Master(key) != named || replication.FailingOver(err))
}

// redirected gives the node that an answer sends a request to, nil when it does not.
func (t *Topology) redirected(from *Node, err error) (n *Node, asking bool) {
	r := reply.Of(err)
	if t.discovery == nil || r.Address() == "" { // with one configured server there is no other; see probeSlots
		return nil, false
	}
	if r.Kind == reply.Moved {
		t.refresher.requestOnce()
	}
	return t.node(t.resolveAddress(from, r.Address()), asDataServer), r.Kind == reply.Ask
}

// resolveAddress completes an address that a server gave: without a host it means its own.
func (t *Topology) resolveAddress(from *Node, address string) string {
	if t.cluster != nil {
		if dialled := t.cluster.dialledAs(address); dialled != "" {
			return dialled
		}
	}
	if host, port, err := net.SplitHostPort(address); err == nil && host == "" {
		own, _, _ := net.SplitHostPort(from.address)
		return net.JoinHostPort(own, port)
	}
	return t.mapped(address)
}

// Unsettled says whether a request has failed because its slot is moving to another node. [Run]
// would follow it.
func Unsettled(err error) bool {
	kind := reply.Of(err).Kind
	return kind == reply.Ask || kind == reply.TryAgain
}

// timeForReply is what must be left of a request's time for it to be sent again. Else it could be
// cut off, and nobody would know whether it ran, while the last answer says that it did not.
const timeForReply = 50 * time.Millisecond

// sleepTillKeysMoved is the pause while a slot's keys are on their way from one node to the other:
// some of the request's keys are here, some there. That is over as soon as the slot's last key has
// moved. It is false when ctx leaves no time to ask again.
func sleepTillKeysMoved(ctx context.Context, try int) bool {
	pause := 20 * time.Millisecond << min(try, 4)
	if end, ok := ctx.Deadline(); ok && time.Until(end) < pause+timeForReply {
		return false
	}
	return conn.Sleep(ctx, pause)
}

// noticed looks at a node's failure for what it says of the layout, and returns it.
func (t *Topology) noticed(n *Node, err error) error {
	if err == nil || errors.Is(err, replication.ErrNotReplicated) || conn.AsRestartDelay(err) != nil {
		return err
	}
	r := reply.Of(err)
	if !r.Is() {
		t.RequestRefresh()
		if errors.Is(err, rueidis.ErrClosing) && t.life.Err() == nil {
			return conn.ErrRetired
		}
		return err
	}
	if r.RefusesWrites() && n.followsAddress() {
		n.monitor.requestCheck()
	}
	if r.LayoutChanged() {
		t.RequestRefresh()
	}
	if r.Kind == reply.CrossSlot || r.Kind == reply.ScriptText { // the service has changed since it was probed
		t.literal.Store(true)
	}
	if r.Retryable() || r.Kind == reply.OutOfMemory { // it is about the server, and not about the lock
		return fmt.Errorf("%s: %w", n.address, err)
	}
	return err
}

// IsFormerMaster says whether a node at which a request has failed is no longer the master of its
// key; nil stands for none. If the layout still names it, it waits for a new layout first: for half
// a Timeout at most, and not after stop is closed.
func (t *Topology) IsFormerMaster(ctx context.Context, key string, n *Node, stop <-chan struct{}) bool {
	former := func() bool { now := t.Master(key); return now != nil && now != n }
	if t.discovery != nil && !former() {
		t.refresher.await(ctx, time.Now(), stop)
	}
	return former()
}

// AwaitOtherMasters says whether the masters are others than before, now or after the refresher has
// asked once more. It waits for half a Timeout at most.
func (t *Topology) AwaitOtherMasters(ctx context.Context, before []*Node) bool {
	if t.discovery != nil && slices.Equal(before, t.Masters()) {
		t.refresher.await(ctx, time.Now(), nil)
	}
	return !slices.Equal(before, t.Masters())
}
