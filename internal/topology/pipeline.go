package topology

import (
	"context"
	"errors"
	"sync"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/replication"
	"github.com/redlatch/redlatch/lua"
)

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
		if now := r.topology.Master(r.calls[i].Keys[0]); now != n && errors.Is(result.Err, replication.ErrRerouted) {
			target = now
		}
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
		link, err = n.Server.Conn(ctx)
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
