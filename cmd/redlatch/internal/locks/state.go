package locks

import (
	"cmp"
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
	fields      map[string]string // those that were read
	cursor      uint64            // where HSCAN goes on; 0 if fields has the whole hash
}

// states returns an empty state for each name, and the queries that fill these states.
func (s *Servers) states(n *topology.Node, names []string) (all []*state, queries []Query) {
	for _, name := range names {
		l := &state{Lock: newLock(name, n.Address()), fields: make(map[string]string)}
		all = append(all, l)
		queries = append(queries, l.expiry()...)
		queries = append(queries,
			IfAny(&l.size, AsNumber, "HLEN", name),
			IfAny(&l.mode, AsText, "HGET", name, "mode"), // HSCAN may miss this field in a large hash
			l.nextFields(maxHoldersRead),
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

// expiry returns the queries for the TTL. A mark is recognised by the moment at which it expires,
// so the server also tells its time then: the reply can reach the tool seconds later. If the server
// refuses TIME, marks count as ordinary locks.
func (s *state) expiry() []Query {
	queries := []Query{Into(&s.TTL, AsTTL, "PTTL", s.Name)}
	if markName.MatchString(s.Name) {
		queries = append(queries, Into(&s.readAt, AsTime, "TIME").IfAllowed(new(bool)))
	}
	return queries
}

// nextFields returns the query that adds about count further fields of the hash to s.fields.
func (s *state) nextFields(count int) Query {
	from := strconv.FormatUint(s.cursor, 10)
	s.cursor = 0 // also if the key is no hash any more
	return IfAny(&s.cursor, func(m *rueidis.RedisMessage) (uint64, error) {
		page, err := m.AsScanEntry()
		for i := 0; i+1 < len(page.Elements); i += 2 {
			s.fields[page.Elements[i]] = page.Elements[i+1]
		}
		return page.Cursor, err
	}, "HSCAN", s.Name, from, "COUNT", strconv.Itoa(count))
}

const (
	// fieldsToRecognise is how many fields show the kind of a large hash. After many deletions, a page
	// of HSCAN can have fewer, or none.
	fieldsToRecognise = maxHoldersRead / 2
	// valuesInspected is how many values of a grouped lock an inspection reads. Each has three fields.
	valuesInspected = 1000
	// fieldsAtOnce is the size of the later pages of HSCAN, which take about a millisecond.
	fieldsAtOnce = 500
)

// readOn reads each hash on, until it has the given number of fields or all of them.
func (s *Servers) readOn(ctx context.Context, n *topology.Node, states []*state, fields int) error {
	for {
		var queries []Query
		for _, l := range states {
			if l.cursor != 0 && len(l.fields) < fields {
				queries = append(queries, l.nextFields(min(fields, fieldsAtOnce)))
			}
		}
		if len(queries) == 0 {
			return nil
		}
		if err := cmp.Or(ctx.Err(), s.Ask(ctx, n, queries...)); err != nil {
			return err
		}
	}
}

// readOne reads the state of one lock, and more of a grouped lock than a search does.
func (s *Servers) readOne(ctx context.Context, n *topology.Node, name string) (Lock, error) {
	states, err := s.read(ctx, n, []string{name})
	if err == nil && states[0].lock().Partial {
		err = s.readOn(ctx, n, states, 3*valuesInspected+1)
	}
	return states[0].lock(), err
}

// read reads the state of locks on one server.
func (s *Servers) read(ctx context.Context, n *topology.Node, names []string) ([]*state, error) {
	all, queries := s.states(n, names)
	if err := s.Ask(ctx, n, queries...); err != nil {
		return all, err
	}
	return all, s.readOn(ctx, n, all, fieldsToRecognise)
}

// lock builds the Lock from the replies.
func (s *state) lock() Lock {
	l := s.Lock
	l.Waiting = max(l.Waiting-2*s.watchers, 0)
	l.Owners = s.size
	if s.mode != "" {
		s.fields["mode"] = s.mode
		l.Owners--
	}
	l.held = l.TTL != 0
	l.Kind = Free
	if l.held {
		l.Kind, l.Holders = recognise(s.fields, s.cursor == 0)
	}
	if s.cursor == 0 || l.Kind == Grouped || l.Kind == NoLock { // HLEN is from another moment
		l.Owners = len(l.Holders)
	}
	if l.Kind == Grouped {
		l.Partial, l.Holders = s.cursor != 0, l.Holders[:min(len(l.Holders), maxHoldersRead)]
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
