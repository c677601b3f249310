package topology

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
)

// gather asks nodes side by side and returns the good answers: all of them, or those that came
// until shortly after they were enough, or within a time. It waits longer only for the first one.
// While it waits for a silent node, it asks those again that have failed, since they can be back
// long before. The error is that of all nodes that failed.
//
// The questions go on when they are not waited for any more: to end one would end a connection that
// others wait for too.
func gather[T any](
	ctx context.Context, patience time.Duration, nodes []*Node, ask func(context.Context, *Node) (T, error), enough func([]T) bool,
) ([]T, error) {
	type answer struct {
		node  int
		value T
		err   error
	}
	answers := make(chan answer, len(nodes)) // a node has one open question at most
	over, end := context.WithCancel(ctx)
	defer end()
	askNode := func(i int) {
		v, err := ask(context.Background(), nodes[i]) // nobody may read the context of Open after its return
		answers <- answer{i, v, err}
	}
	for i := range nodes {
		go askNode(i)
	}
	timer := time.NewTimer(patience)
	defer timer.Stop()
	var good []T
	heard, failures := make([]bool, len(nodes)), make([]error, len(nodes))
	for sufficient := false; slices.Contains(heard, false); {
		select {
		case a := <-answers:
			heard[a.node], failures[a.node] = true, a.err
			if a.err != nil {
				go func() {
					if conn.Sleep(over, maxGap) {
						askNode(a.node)
					}
				}()
				continue
			}
			good = append(good, a.value)
			if !sufficient && enough(good) {
				sufficient = true
				timer.Reset(waitForRest)
			}
		case <-timer.C:
			if len(good) > 0 {
				return good, nil
			}
			timer.Reset(waitForRest)
		case <-ctx.Done():
			for i, n := range nodes {
				if err := n.Server.NotSent(ctx.Err()); !heard[i] && conn.SilentLookup(err) != nil {
					failures[i] = err
				}
			}
			return good, errors.Join(errors.Join(failures...), conn.EndOf(ctx))
		}
	}
	if len(good) > 0 {
		return good, nil
	}
	return nil, errors.Join(failures...)
}
