package topology

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/replication"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/lua"
)

// maxHops bounds how often one request follows MOVED or ASK.
const maxHops = 5

// Run takes one call to the master that serves its keys, and follows it to where the servers say
// that the slot is. ctx bounds all of it. A call is only sent again when the server that had it ran
// nothing. One whose error is not [NotSentError] or [ErrNoMaster], nor a reply that says so, may
// have taken effect.
func Run[T any](ctx context.Context, t *Topology, call lua.Call[T]) (T, error) {
	v, _, err := RunAndNode(ctx, t, call)
	return v, err
}

// RunAndNode is Run, and gives the node that was asked last.
func RunAndNode[T any](ctx context.Context, t *Topology, call lua.Call[T]) (v T, by *Node, err error) {
	v, err = followRedirects(ctx, t, call.Keys[0], func(n, named *Node, asking bool) (T, error) {
		by = n
		return runOn(ctx, t, n, named, call, asking)
	})
	return v, by, err
}

// Commit takes a call that may grant a lock to its master as Run does, and waits until replicas
// have what it wrote (wire-protocol.md §12). When that does not count, it returns the grant
// together with an error that wraps [replication.ErrNotReplicated].
func Commit(ctx context.Context, t *Topology, call lua.Call[lua.Grant]) (lua.Grant, error) {
	if !t.Replicates() {
		return Run(ctx, t, call)
	}
	return followRedirects(ctx, t, call.Keys[0], func(n, named *Node, asking bool) (lua.Grant, error) {
		if n.Writes.NeedsNoWait() {
			return runOn(ctx, t, n, named, call, asking)
		}
		return n.Writes.Commit(ctx, call, named.Writes, asking)
	})
}

// replaced says whether a request for a key must not be sent to n any more. named is the master
// that the layout had when the request set out.
func (t *Topology) replaced(key string, named, n *Node) bool {
	now := t.Master(key)
	return now != named && now != n
}

// runOn sends a call to one node.
func runOn[T any](ctx context.Context, t *Topology, n, named *Node, call lua.Call[T], asking bool) (T, error) {
	link, err := n.Conn(ctx)
	if err == nil && t.replaced(call.Keys[0], named, n) { // connecting can take seconds
		err = n.NotSent(replication.ErrRerouted)
	}
	if err != nil {
		var none T
		return none, err
	}
	if lone := n.AcquireLone(ctx, link); lone != nil {
		defer n.ReleaseLone(time.Now())
		link = lone
	}
	if asking {
		return lua.RunAsking(ctx, link, call)
	}
	return lua.Run(ctx, link, call)
}

// followRedirects does send on the node of a key and on those that it is sent to from there. named
// is the key's master by the layout. While the servers run nothing because the slot is moving, or
// the layout is out of date, it begins anew.
func followRedirects[T any](ctx context.Context, t *Topology, key string, send func(n, named *Node, asking bool) (T, error)) (v T, err error) {
	var troubled time.Time // when the first try failed
	for try := 0; ; try++ {
		named := t.Master(key)
		if v, err = hop(t, named, send); err == nil {
			return v, nil
		}
		if try == 0 {
			troubled = time.Now()
		}
		switch r := reply.Of(err); {
		case r.Kind == reply.TryAgain || t.discover != nil && r.Address() != "":
			if !sleepTillKeysMoved(ctx, try) {
				return v, err
			}
		case !conn.NotSent(err) && (!r.RanNothing() || !r.LayoutChanged()):
			return v, err
		case !t.awaitOtherMaster(ctx, key, named, err, troubled):
			return v, err
		}
	}
}

// hop does send on a master, and on the nodes that MOVED and ASK name.
func hop[T any](t *Topology, named *Node, send func(n, named *Node, asking bool) (T, error)) (v T, err error) {
	if named == nil {
		t.RequestRefresh()
		return v, conn.ErrNoMaster
	}
	for n, asking, hops := named, false, 0; ; hops++ {
		if v, err = send(n, named, asking); err == nil {
			return v, nil
		}
		next, nextAsking := t.redirected(n, err)
		if next == nil || hops == maxHops {
			return v, t.noticed(n, err)
		}
		n, asking = next, nextAsking
	}
}

// awaitOtherMaster is for a request of which nothing ran, because of err. It says whether to send
// it again: its key has another master than the one named, now or after the follower has asked
// once more. So a single attempt does not fail for an old layout. During a failover it is worth
// another try in any case. troubled is as in awaitRefresh.
func (t *Topology) awaitOtherMaster(ctx context.Context, key string, named *Node, err error, troubled time.Time) bool {
	if t.Master(key) != named {
		return ctx.Err() == nil
	}
	if t.discover == nil || replication.AwaitsReplicas(err) && !replication.FailingOver(err) {
		return false
	}
	if limit, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, limit.Add(-timeForReply))
		defer cancel()
	}
	return t.awaitRefresh(ctx, troubled, nil) && (t.Master(key) != named || replication.FailingOver(err))
}

// redirected gives the node that an answer sends a request to, nil when it does not.
func (t *Topology) redirected(from *Node, err error) (n *Node, asking bool) {
	r := reply.Of(err)
	if t.discover == nil || r.Address() == "" { // with one configured server there is no other; see probeSlots
		return nil, false
	}
	if r.Kind == reply.Moved {
		t.RequestRefresh()
	}
	return t.node(t.resolveAddress(from, r.Address()), asDataServer), r.Kind == reply.Ask
}

// resolveAddress completes an address that a server gave: without a host it means its own.
func (t *Topology) resolveAddress(from *Node, address string) string {
	if known := t.cluster.Load(); known != nil && known.Aliases[address] != "" {
		return known.Aliases[address]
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
	if err == nil || errors.Is(err, replication.ErrNotReplicated) {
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
	if t.discover == nil && r.Kind == reply.ReadOnly {
		select {
		case t.demoted <- n:
		default:
		}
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

// RunAll takes the calls to their masters, in one pipeline for each of these, side by side. Results
// stand in the order of the calls. What is sent elsewhere by MOVED follows in a further pipeline.
// ASK and TRYAGAIN are left to the caller, see [Unsettled]: a slot on its way must not hold up the
// others. A pipeline may take a seat that is kept for renewals, see [Urgent].
func RunAll[T any](ctx context.Context, t *Topology, calls []lua.Call[T]) []lua.Result[T] {
	results, _ := RunAllAndNodes(ctx, t, calls)
	return results
}

// RunAllAndNodes also returns the node that was asked last for each call.
func RunAllAndNodes[T any](ctx context.Context, t *Topology, calls []lua.Call[T]) ([]lua.Result[T], []*Node) {
	ctx = conn.AsUrgent(ctx)
	results, by := make([]lua.Result[T], len(calls)), make([]*Node, len(calls))
	due := make(map[*Node][]int)
	for i, call := range calls {
		n := t.Master(call.Keys[0])
		due[n] = append(due[n], i)
	}
	for hop := 0; len(due) > 0; hop++ {
		r := round[T]{topology: t, calls: calls, results: results, by: by, hop: hop, next: make(map[*Node][]int)}
		var all sync.WaitGroup
		for n, of := range due {
			if len(due) == 1 {
				r.send(ctx, n, of)
			} else {
				all.Go(func() { r.send(ctx, n, of) })
			}
		}
		all.Wait()
		due = r.next
	}
	return results, by
}

// elsewhereError is a failure on a server that another one had sent the request to.
type elsewhereError struct{ error }

func (e *elsewhereError) Unwrap() error { return e.error }

// Elsewhere says that a failure is not that of the master which the layout names, and says nothing
// of what else is asked there.
func Elsewhere(err error) bool {
	var away *elsewhereError
	return errors.As(err, &away)
}

// round is one pipeline to each node that has something to do.
type round[T any] struct {
	topology *Topology
	calls    []lua.Call[T]
	results  []lua.Result[T] // each element belongs to the one send that has its call, as in by
	by       []*Node         // the node that was asked last
	hop      int             // 0: the master that the layout names

	mu   sync.Mutex
	next map[*Node][]int // guarded by mu: what was sent elsewhere
}

// send takes some of the calls to one node and looks where those go that it does not serve.
func (r *round[T]) send(ctx context.Context, n *Node, of []int) {
	r.sendTo(ctx, n, of)
	moved := make(map[*Node][]int)
	for _, i := range of {
		result := &r.results[i]
		if result.Err == nil {
			continue
		}
		target, asking := r.topology.redirected(n, result.Err)
		if target == nil || asking || r.hop == maxHops {
			result.Err = r.topology.noticed(n, result.Err)
			if r.hop > 0 {
				result.Err = &elsewhereError{result.Err}
			}
			continue
		}
		moved[target] = append(moved[target], i)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for target, of := range moved {
		r.next[target] = append(r.next[target], of...)
	}
}

func (r *round[T]) sendTo(ctx context.Context, n *Node, of []int) {
	var link *conn.Conn
	err := conn.ErrNoMaster
	if n != nil {
		link, err = n.Conn(ctx)
	}
	for _, i := range of {
		r.results[i].Err, r.by[i] = err, n
	}
	if err != nil {
		return
	}
	batch := make([]lua.Call[T], len(of))
	for j, i := range of {
		batch[j] = r.calls[i]
	}
	for j, result := range lua.RunAll(ctx, link, batch) {
		r.results[of[j]] = result
	}
}
