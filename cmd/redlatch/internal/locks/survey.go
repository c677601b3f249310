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

// Row is the state of one lock, with the statistics that a [Survey] has collected for the lock.
type Row struct {
	Lock
	Held     Millis  `json:"heldMs"`               // the age in the oldest record, or else for how long the holder was seen
	Longer   bool    `json:"heldLonger,omitempty"` // the holder may have had the lock before the survey saw that
	Renewals int     `json:"renewals"`             // renewals seen for the present holder
	Rate     float64 `json:"rate"`                 // releases per second, from messages or else from changes of holder

	since    time.Time
	released int // changes of holder seen in this refresh
}

// Survey tracks all locks over repeated refreshes, for the command "redlatch top".
type Survey struct {
	servers          *Servers
	search           Search
	rows             map[string]*Row
	lastRefresh      time.Time
	lastScanEnd      time.Time     // when the last full scan ended
	lastScanDuration time.Duration // how long the last full scan took

	omitted atomic.Pointer[Omitted] // what the last full scan has left out

	mu       sync.Mutex     // guards releases
	releases map[string]int // messages since the last refresh, by lock

	stop    context.CancelFunc
	workers sync.WaitGroup
}

// Survey starts a survey, which subscribes to the messages of all locks. The caller must close the
// survey.
func (s *Servers) Survey(search Search) *Survey {
	ctx, cancel := context.WithCancel(context.Background())
	v := &Survey{servers: s, search: search, rows: make(map[string]*Row), releases: make(map[string]int), stop: cancel}
	for _, n := range s.Topology.Masters() {
		// If the server refuses the subscription, or uses sharded messages, the rates come from
		// polling alone.
		l := s.newListener(func() (*topology.Node, error) { return n, nil }, matching(AllChannels), v.countRelease)
		v.workers.Go(func() { l.run(ctx) })
	}
	return v
}

// Omitted says what the last full scan has left out.
func (v *Survey) Omitted() Omitted {
	if o := v.omitted.Load(); o != nil {
		return *o
	}
	return Omitted{}
}

// Close ends the survey.
func (v *Survey) Close() {
	v.stop()
	v.workers.Wait()
}

func (v *Survey) countRelease(m rueidis.PubSubMessage) {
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
	// minScanInterval is the shortest interval between full scans. Refreshes in between read only the
	// known locks.
	minScanInterval = 3 * time.Second
	// scanPauseFactor limits the load from full scans. The pause after a full scan is at least the
	// duration of that scan multiplied by scanPauseFactor.
	scanPauseFactor = 10
	// idleRate is a rate in releases per second. The survey drops a free lock whose rate is lower.
	idleRate = 0.1
)

// Next refreshes the survey, and returns its rows sorted by name. If a server fails, Next returns
// that server's previous rows, and an error.
func (v *Survey) Next(ctx context.Context) ([]Row, error) {
	began := time.Now()
	var found Found
	var err error
	wasCutOff := v.Omitted().CutOff
	if began.Sub(v.lastScanEnd) >= max(minScanInterval, v.lastScanDuration*scanPauseFactor) {
		found, err = v.servers.Find(ctx, v.search)
		v.lastScanEnd, v.lastScanDuration = time.Now(), time.Since(began)
		v.omitted.Store(new(found.Omitted))
	} else {
		found, err = v.servers.rereadLocks(ctx, slices.Sorted(maps.Keys(v.rows)))
	}
	_ = v.servers.AddRecords(ctx, found.Locks) // without a record, a row has the time that the survey has seen
	if err == nil || len(found.Locks) > 0 {
		v.update(found, began, wasCutOff)
	}
	rows := make([]Row, 0, len(v.rows))
	for _, name := range slices.Sorted(maps.Keys(v.rows)) {
		rows = append(rows, *v.rows[name])
	}
	return rows, err
}

// update merges newly read locks into the rows. The rows of a failed server stay unchanged. If
// the previous scan was cut off, a new row can have an old holder.
func (v *Survey) update(found Found, now time.Time, wasCutOff bool) {
	elapsed := now.Sub(v.lastRefresh).Seconds()
	first := v.lastRefresh.IsZero()
	v.lastRefresh = now
	v.mu.Lock()
	releases := v.releases
	v.releases = make(map[string]int)
	v.mu.Unlock()

	seen := make(map[string]bool)
	for _, l := range found.Locks {
		seen[l.Name] = true
		row := v.rows[l.Name]
		if row == nil {
			row = &Row{since: now, Lock: l, Longer: first || wasCutOff}
			v.rows[l.Name] = row
		}
		row.applyState(l, now)
	}
	for name, row := range v.rows {
		if !seen[name] && found.Failed[row.Server] {
			continue
		}
		if !seen[name] && found.CutOff { // the lock is free, or was cut off by the limit
			delete(v.rows, name)
			continue
		}
		if !seen[name] {
			row.applyState(newLock(name, row.Server), now)
		}
		if !first && elapsed > 0 {
			row.Rate = (row.Rate + float64(max(releases[name], row.released))/elapsed) / 2 // a moving average
		}
		row.released = 0
		if row.isIdle() {
			delete(v.rows, name)
		}
	}
}

// isIdle reports whether the row has nothing left to show.
func (r *Row) isIdle() bool {
	return len(r.Holders) == 0 && r.Queued == 0 && r.Counter == nil && r.Rate < idleRate
}

// applyState updates the row with the lock's new state, and counts releases and renewals.
func (r *Row) applyState(l Lock, now time.Time) {
	switch same := r.SameHolders(&l); {
	case !same && !l.listsAll(): // two samples of the holders can differ without a release
		r.since, r.Renewals, r.Longer = now, 0, true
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
	switch {
	case l.Oldest.Age > 0:
		r.Held = l.Oldest.Age
		r.since = now.Add(-time.Duration(r.Held))
		r.Longer = false
	case len(l.Holders) > 0:
		r.Held = Millis(now.Sub(r.since))
	}
}

// rereadLocks reads the named locks without a scan.
func (s *Servers) rereadLocks(ctx context.Context, names []string) (found Found, err error) {
	byServer := make(map[*topology.Node][]string)
	for _, name := range names {
		if n := s.Topology.Master(name); n != nil {
			byServer[n] = append(byServer[n], name)
		}
	}
	var mu sync.Mutex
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
		found.Locks = slices.Concat(found.Locks, heldOrAwaited(states), counters)
		return err
	})
	s.readWaitLists(ctx, found.Locks)
	s.nameHolders(ctx, found.Locks)
	return found, err
}
