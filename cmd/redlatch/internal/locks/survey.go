package locks

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/topology"
)

// Row is a lock in a survey.
type Row struct {
	Lock
	Held     Millis  `json:"heldMs"`               // for how long the present holder was seen
	Longer   bool    `json:"heldLonger,omitempty"` // it was there at the first look
	Renewals int     `json:"renewals"`             // seen since then
	Rate     float64 `json:"rate"`                 // releases per second; more than one look can see, if there are messages

	since    time.Time
	released int // messages since the last look
}

// Survey looks at all locks again and again.
type Survey struct {
	servers *Servers
	search  Search
	rows    map[string]*Row
	looked  time.Time
	scanned time.Time     // when all keys were looked at last
	took    time.Duration // how long that was

	partial   atomic.Bool  // there are more locks than the search allows
	forbidden atomic.Int64 // keys that the user may not read

	mu       sync.Mutex     // guards releases
	releases map[string]int // messages since the last look, by lock

	stop    context.CancelFunc
	workers sync.WaitGroup
}

// Survey begins to count the messages of all locks. The caller must Close it.
func (s *Servers) Survey(search Search) *Survey {
	ctx, cancel := context.WithCancel(context.Background())
	v := &Survey{servers: s, search: search, rows: make(map[string]*Row), releases: make(map[string]int), stop: cancel}
	for _, n := range s.Topology.Masters() {
		// Without messages, looks alone must do: the server can refuse them, and sharded ones of a
		// cluster have no pattern.
		l := s.newListener(func() (*topology.Node, error) { return n, nil }, matching(AllChannels), v.count)
		v.workers.Go(func() { l.run(ctx) })
	}
	return v
}

// Partial says that there are more locks than the search allows, and only some are looked at.
func (v *Survey) Partial() bool { return v.partial.Load() }

// Forbidden is how many keys are left out, because the user may not read them.
func (v *Survey) Forbidden() int { return int(v.forbidden.Load()) }

// Close ends the survey.
func (v *Survey) Close() {
	v.stop()
	v.workers.Wait()
}

func (v *Survey) count(m rueidis.PubSubMessage) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.releases[LockOfChannel(m.Channel)]++
}

// LockOfChannel returns the name of the lock that a channel belongs to. Each waiter of a fair lock
// has a channel of its own.
func LockOfChannel(channel string) string {
	prefix := config.ChannelPrefix
	if strings.HasPrefix(channel, config.RWChannelPrefix+":") {
		prefix = config.RWChannelPrefix
	}
	return lockOf(prefix, waiterSuffix.ReplaceAllString(channel, ""))
}

const (
	// scanOften is how often all keys are looked at, if that is quick. Between that, only the locks
	// that are known are.
	scanOften = 3 * time.Second
	// scanShare limits the part of the time in which keys are looked at.
	scanShare = 10
	// quiet is the rate below which a free lock is left out.
	quiet = 0.1
)

// Next looks at the locks again. The rows are in the order of their names. If a server has failed,
// there is an error, and the rows of that server are as they were.
func (v *Survey) Next(ctx context.Context) ([]Row, error) {
	began := time.Now()
	var found Found
	var err error
	if began.Sub(v.scanned) >= max(scanOften, v.took*scanShare) {
		found, err = v.servers.Find(ctx, v.search)
		v.scanned, v.took = time.Now(), time.Since(began)
		v.partial.Store(!found.Complete)
		v.forbidden.Store(int64(found.Forbidden))
	} else {
		found, err = v.servers.again(ctx, slices.Sorted(maps.Keys(v.rows)))
	}
	if err == nil || len(found.Locks) > 0 {
		v.update(found, began)
	}
	rows := make([]Row, 0, len(v.rows))
	for _, name := range slices.Sorted(maps.Keys(v.rows)) {
		rows = append(rows, *v.rows[name])
	}
	return rows, err
}

// update compares what was found with what was there before. Of the locks of a server that has
// failed, nothing new is known.
func (v *Survey) update(found Found, now time.Time) {
	elapsed := now.Sub(v.looked).Seconds()
	first := v.looked.IsZero()
	v.looked = now
	v.mu.Lock()
	releases := v.releases
	v.releases = make(map[string]int)
	v.mu.Unlock()

	seen := make(map[string]bool)
	for _, l := range found.Locks {
		seen[l.Name] = true
		row := v.rows[l.Name]
		if row == nil {
			row = &Row{since: now, Lock: l, Longer: first}
			v.rows[l.Name] = row
		}
		row.follow(l, now)
	}
	for name, row := range v.rows {
		if !seen[name] && found.Failed[row.Server] {
			continue
		}
		if !seen[name] && !found.Complete { // it is one of those above the limit, or free
			delete(v.rows, name)
			continue
		}
		if !seen[name] {
			row.follow(newLock(name, row.Server), now)
		}
		if !first && elapsed > 0 {
			row.Rate = (row.Rate + float64(max(releases[name], row.released))/elapsed) / 2 // so that it does not jump
		}
		row.released = 0
		if len(row.Holders) == 0 && row.Queued == 0 && row.Counter == nil && row.Rate < quiet {
			delete(v.rows, name)
		}
	}
}

// follow takes over the new state of the lock.
func (r *Row) follow(l Lock, now time.Time) {
	same := slices.EqualFunc(r.Holders, l.Holders, func(a, b Holder) bool { return a.Owner == b.Owner })
	switch {
	case !same:
		if len(r.Holders) > 0 {
			r.released++
		}
		r.since, r.Renewals, r.Longer = now, 0, false
	case l.TTL > r.TTL && r.TTL != NoTTL && l.Counter == nil:
		r.Renewals++
	}
	if l.Kind == "" {
		l.Kind = Free
	}
	r.Lock, r.Held = l, 0
	if len(l.Holders) > 0 {
		r.Held = Millis(now.Sub(r.since))
	}
}

// again reads locks that are known.
func (s *Servers) again(ctx context.Context, names []string) (found Found, err error) {
	byServer := make(map[*topology.Node][]string)
	for _, name := range names {
		if n := s.Topology.Master(name); n != nil {
			byServer[n] = append(byServer[n], name)
		}
	}
	var mu sync.Mutex
	found.Complete = true
	found.Failed, err = s.EachMaster(func(n *topology.Node) error {
		states, err := s.read(ctx, n, byServer[n])
		if err != nil {
			return err
		}
		var others []string
		for _, state := range states {
			if kind := state.lock().Kind; kind == NoLock || kind == Free {
				others = append(others, state.Name)
			}
		}
		counters, _, err := s.counters(ctx, n, others)
		mu.Lock()
		defer mu.Unlock()
		found.Locks = slices.Concat(found.Locks, existing(states), counters)
		return err
	})
	s.readLines(ctx, found.Locks)
	s.nameHolders(ctx, found.Locks)
	return found, err
}
