package topology

import (
	"context"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/layout"
)

// discoverer asks the servers where the masters are. Also with an error it can return a layout,
// which nobody confirms at present; an empty one means that nothing changes.
type discoverer func(ctx context.Context) (layout.Draft, error)

const (
	// waitForRest is how long the others may still answer when the answers are sufficient.
	waitForRest = 250 * time.Millisecond
	// heardWithin is how lately a sentinel has heard from one that it is in touch with. They ping
	// each other every second, and say every two which master they name.
	heardWithin = 3 * time.Second
)

// askAll asks nodes and returns what decide makes of their answers. It waits for all of them as
// long as decide has an error, but not longer than Timeout.
func askAll[T, D any](
	ctx context.Context, t *Topology, nodes []*Node, ask func(context.Context, *Node) (T, error), decide func(layout.Inquiry[T]) (D, error),
) (D, error) {
	r := layout.Inquiry[T]{Began: time.Now(), Configured: len(t.seeds())}
	answers, failure := gather(ctx, t.cfg.Timeout, nodes, ask, func(answers []T) bool {
		r.Answers, r.Ended = answers, time.Now()
		_, err := decide(r)
		return err == nil
	})
	r.Answers, r.Ended, r.Complete = answers, time.Now(), true
	decision, err := decide(r)
	if err != nil && len(answers) == 0 && failure != nil {
		err = failure
	}
	return decision, err
}

// seeds are the addresses in the config.
func (t *Topology) seeds() []string {
	var seeds []string
	for _, a := range t.cfg.Servers.Addresses() {
		seeds = append(seeds, a.Addr)
	}
	return seeds
}

// nodesToAsk are the nodes to ask about a cluster or a master below sentinels.
func (t *Topology) nodesToAsk(as askedAs) []*Node {
	return t.nodesAt(append(t.seeds(), t.evidence.ToAsk()...), as)
}

// nodesAt has each node once.
func (t *Topology) nodesAt(addresses []string, as askedAs) (nodes []*Node) {
	for _, address := range addresses {
		if address == "" { // of a server that has moved, nobody knows where
			continue
		}
		if n := t.node(address, as); !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// askViews asks a cluster's nodes or sentinels, and returns their answers with what follows.
func (t *Topology) askViews(
	ctx context.Context, as askedAs, ask func(context.Context, *Node) (layout.View, error),
) (next *layout.Evidence, last layout.Inquiry[layout.View], err error) {
	decide := func(r layout.Inquiry[layout.View]) (*layout.Evidence, error) {
		last = r
		return t.evidence.Next(r, t.cfg.LockWatchdogTimeout)
	}
	if sample := t.evidence.Sample(t.seeds()); sample != nil {
		brief, cancel := context.WithTimeout(ctx, t.cfg.Timeout/2) // leaves time for the seeds
		defer cancel()
		if next, err = askAll(brief, t, t.nodesAt(sample, as), ask, decide); err == nil {
			return next, last, nil
		}
	}
	asked := t.nodesToAsk(as)
	next, err = askAll(ctx, t, asked, ask, decide)
	if t.evidence != nil || err != nil || !next.NeedsOthers(last.Answers) {
		return next, last, err
	}
	// Only now does a new client know the others. They may be out of its reach for good.
	ctx, cancel := context.WithTimeout(ctx, waitForRest)
	defer cancel()
	others := slices.DeleteFunc(t.nodesAt(next.ToAsk(), as), func(n *Node) bool { return slices.Contains(asked, n) })
	more, _ := gather(ctx, waitForRest, others, ask, func([]layout.View) bool { return false })
	last.Answers = append(last.Answers, more...)
	next, err = next.Next(last, t.cfg.LockWatchdogTimeout)
	return next, last, err
}

// mapped turns an address that a server gave into the one to dial.
func (t *Topology) mapped(address string) string {
	if t.cfg.NATMapper == nil {
		return address
	}
	return t.cfg.NATMapper(address)
}
