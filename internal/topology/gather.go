package topology

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
)

// gather queries nodes concurrently, and returns the successful replies. It returns when every node
// has replied or failed, gracePeriod after enough returns true, or at the timeout. If no query has
// succeeded by the timeout, gather keeps waiting. If all nodes fail or ctx ends, the returned error
// joins the errors of the nodes.
//
// While gather waits for a silent node, it retries the nodes that have failed, because they may
// recover much sooner.
//
// Queries in flight continue after gather returns. Cancelling a query would close a connection that
// other requests also use.
func gather[T any](
	ctx context.Context, timeout time.Duration, nodes []*Node, query func(context.Context, *Node) (T, error), enough func([]T) bool,
) ([]T, error) {
	type result struct {
		node  int
		value T
		err   error
	}
	results := make(chan result, len(nodes)) // each node has at most one query in flight
	retrying, end := context.WithCancel(ctx)
	defer end()
	queryNode := func(i int) {
		// ctx may belong to Open's caller, and must not be used after Open returns.
		v, err := query(context.Background(), nodes[i])
		results <- result{i, v, err}
	}
	for i := range nodes {
		go queryNode(i)
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	var replies []T
	heard, failures := make([]bool, len(nodes)), make([]error, len(nodes))
	for sufficient := false; slices.Contains(heard, false); {
		select {
		case r := <-results:
			heard[r.node], failures[r.node] = true, r.err
			if r.err != nil {
				go func() {
					if conn.Sleep(retrying, maxBackoff) {
						queryNode(r.node)
					}
				}()
				continue
			}
			replies = append(replies, r.value)
			if !sufficient && enough(replies) {
				sufficient = true
				timer.Reset(gracePeriod)
			}
		case <-timer.C:
			if len(replies) > 0 {
				return replies, nil
			}
			timer.Reset(gracePeriod)
		case <-ctx.Done():
			for i, n := range nodes {
				if err := n.Server.WrapNotSent(ctx.Err()); !heard[i] && conn.DNSOrTLSTimeoutOf(err) != nil {
					failures[i] = err
				}
			}
			return replies, errors.Join(errors.Join(failures...), conn.ContextErrWithCause(ctx))
		}
	}
	if len(replies) > 0 {
		return replies, nil
	}
	return nil, errors.Join(failures...)
}
