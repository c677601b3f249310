package topology

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/layout"
)

// discovery is one way to find the masters: [clusterDiscovery], [sentinelDiscovery] or
// [replicatedDiscovery]. Open calls its methods first, and then only the refresher does.
type discovery interface {
	// open installs the first layout.
	open(ctx context.Context) error
	// scan queries the servers once, and returns the layout to use. An empty layout means that nothing
	// changes. A layout together with an error is the best known, but no server confirms it.
	scan(ctx context.Context) (layout.Draft, error)
	// knownServers returns the addresses that later scans may query, apart from the seeds.
	knownServers() []string
}

// waitForRest is how long the others may still answer when the answers are sufficient.
const waitForRest = 250 * time.Millisecond

// askAll asks nodes and returns what decide makes of their answers. It waits for all of them as
// long as decide has an error, but not longer than Timeout.
func askAll[T, D any](
	ctx context.Context, t *Topology, nodes []*Node, ask func(context.Context, *Node) (T, error), decide func(layout.Scan[T]) (D, error),
) (D, error) {
	r := layout.Scan[T]{Began: time.Now(), Configured: len(t.seeds())}
	answers, failure := gather(ctx, t.cfg.Timeout, nodes, ask, func(answers []T) bool {
		r.Replies, r.Ended = answers, time.Now()
		_, err := decide(r)
		return err == nil
	})
	r.Replies, r.Ended, r.Complete = answers, time.Now(), true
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

// mapped turns an address that a server gave into the one to dial.
func (t *Topology) mapped(address string) string {
	if t.cfg.NATMapper == nil {
		return address
	}
	return t.cfg.NATMapper(address)
}

// viewScan queries a cluster's nodes, or sentinels, for their views of the layout.
type viewScan struct {
	topology *Topology
	as       askedAs
	query    func(context.Context, *Node) (layout.View, error)
	known    *layout.Evidence // the result of the earlier scans; nil in the first scan

	replies layout.Scan[layout.View] // set by ask and askKnown
}

// ask queries the servers at some addresses, and merges their views into the known evidence.
func (s *viewScan) ask(ctx context.Context, addresses []string) (*layout.Evidence, error) {
	t := s.topology
	return askAll(ctx, t, t.nodesAt(addresses, s.as), s.query, func(r layout.Scan[layout.View]) (*layout.Evidence, error) {
		s.replies = r
		return s.known.Next(r, t.cfg.LockWatchdogTimeout)
	})
}

// askKnown is like ask, for the seeds and the servers that the evidence suggests.
func (s *viewScan) askKnown(ctx context.Context) (*layout.Evidence, error) {
	t := s.topology
	asked := append(t.seeds(), s.known.ToAsk()...)
	next, err := s.ask(ctx, asked)
	if s.known != nil || err != nil || !next.NeedsOthers(s.replies.Replies) {
		return next, err
	}
	// A new client has only just learnt of the other servers. It waits briefly for them, because a
	// firewall may block them permanently.
	ctx, cancel := context.WithTimeout(ctx, waitForRest)
	defer cancel()
	others := slices.DeleteFunc(next.ToAsk(), func(address string) bool { return slices.Contains(asked, address) })
	more, _ := gather(ctx, waitForRest, t.nodesAt(others, s.as), s.query, func([]layout.View) bool { return false })
	s.replies.Replies = append(s.replies.Replies, more...)
	return next.Next(s.replies, t.cfg.LockWatchdogTimeout)
}

// serversIn returns the addresses of all nodes or sentinels in e, which may be nil.
func serversIn(e *layout.Evidence) []string {
	if e == nil {
		return nil
	}
	return slices.Collect(maps.Values(e.Servers))
}
