package locks

import (
	"context"
	"strconv"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/topology"
)

// state collects the server's replies about one lock.
type state struct {
	Lock        // only name, server, TTL and waiters; the method lock fills in the rest
	size        int
	watchers    int // the tools that have subscribed to both of the lock's channels
	mode, token string
	hash        rueidis.ScanEntry
}

// states returns an empty state for each name, and the queries that fill these states.
func (s *Servers) states(n *topology.Node, names []string) (all []*state, queries []Query) {
	for _, name := range names {
		l := &state{Lock: newLock(name, n.Address())}
		all = append(all, l)
		queries = append(queries,
			Into(&l.TTL, AsTTL, "PTTL", name),
			IfAny(&l.size, AsNumber, "HLEN", name),
			IfAny(&l.mode, AsText, "HGET", name, "mode"), // HSCAN may miss this field in a large hash
			IfAny(&l.hash, asPage, "HSCAN", name, "0", "COUNT", strconv.Itoa(holdersShown)),
			IfAny(&l.Queued, AsNumber, "LLEN", queueOf(name)),
			IfAny(&l.token, AsText, "GET", tokenOf(name)),
		)
		queries = append(queries, s.Subscribers(&l.Waiting, name, channelOf(name), rwChannelOf(name))...)
		if s.Topology.Sharded(name) {
			queries = append(queries, countSubscribers(&l.watchers, "SHARDNUMSUB", watchersOf(name)))
		}
	}
	return all, queries
}

// read reads the state of locks on one server.
func (s *Servers) read(ctx context.Context, n *topology.Node, names []string) ([]*state, error) {
	all, queries := s.states(n, names)
	return all, s.Ask(ctx, n, queries...)
}

// lock builds the Lock from the replies.
func (s *state) lock() Lock {
	l := s.Lock
	l.Waiting = max(l.Waiting-2*s.watchers, 0)
	fields := make(map[string]string)
	for i := 0; i+1 < len(s.hash.Elements); i += 2 {
		fields[s.hash.Elements[i]] = s.hash.Elements[i+1]
	}
	l.Owners = s.size
	if s.mode != "" {
		fields["mode"] = s.mode
		l.Owners--
	}
	l.held = l.TTL != 0
	l.Kind = Free
	if l.held {
		l.Kind, l.Holders = recognise(fields)
	}
	if l.Kind == Grouped || l.Kind == NoLock {
		l.Owners = len(l.Holders)
	}
	token, err := strconv.ParseInt(s.token, 10, 64)
	switch {
	case l.Queued > 0 && (l.Kind == Plain || l.Kind == Free):
		l.Kind = Fair
	case err == nil && l.Kind == Plain:
		l.Kind, l.Token = Fenced, token
	case err == nil && l.Kind == Free:
		l.Token = token
	}
	return l
}
