package replication

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
)

const (
	// briefWait is how long a round waits for a server that is not expected to reply in time.
	briefWait = 20 * time.Millisecond
	// waitStep is how often the client checks that its own process runs, while it waits for a reply.
	waitStep = 20 * time.Millisecond
)

// replyWait returns how long a round waits for a reply. A server that takes longer counts as slow.
func replyWait(cfg *config.Config) time.Duration { return min(roundLasts/2, cfg.Timeout/4) }

// firstVoteWait returns how long a round waits for a voter after a replica has just gone missing.
// At first, only the promoted replica and one sentinel know of a forced failover. So voters get
// more time if Timeout allows for slow servers, as long as a grant keeps most of its lease.
func firstVoteWait(cfg *config.Config) time.Duration {
	return max(replyWait(cfg), min(cfg.Timeout/6, cfg.LockWatchdogTimeout/3))
}

// querier sends one kind of query to several servers, with at most one query in flight per server.
// A query continues after the wait for its reply is over, because a late reply can still report a
// failover. A querier is safe for concurrent use.
type querier struct {
	send      func(address string) error           // queries a server, and stores the reply
	slowAfter time.Duration                        // see replyWait
	after     func(time.Duration) <-chan time.Time // time.After, unless a test wakes the client late
	work      sync.WaitGroup

	mu      sync.Mutex             // guards servers, and the fields of each query
	servers map[string]queryStatus // by address
}

// queryStatus describes the queries to one server. The zero value means that none was sent.
type queryStatus struct {
	inFlight *query    // nil if no query awaits its reply
	sent     time.Time // when the last query was started
	slow     bool      // the last finished query took too long
	failed   bool      // the last finished query returned an error
}

// query is a request whose reply has not arrived yet.
type query struct {
	wait     time.Duration   // how long rounds wait for the reply, counted from queryStatus.sent
	done     chan struct{}   // closed when the reply is stored, or the query has failed
	waitOver <-chan struct{} // closed together with done, or when wait has passed
	repeat   bool            // the reply will be too old, so the query must be sent again
}

func newQuerier(cfg *config.Config, send func(address string) error) *querier {
	return &querier{send: send, slowAfter: replyWait(cfg), after: time.After, servers: make(map[string]queryStatus)}
}

func (q *querier) status(address string) queryStatus {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.servers[address]
}

// forgetSlow gives each server its full time for the next reply.
func (q *querier) forgetSlow() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for address, s := range q.servers {
		s.slow = false
		q.servers[address] = s
	}
}

// keepOnly forgets the idle servers that are not among addresses.
func (q *querier) keepOnly(addresses []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	maps.DeleteFunc(q.servers, func(address string, s queryStatus) bool {
		return s.inFlight == nil && !slices.Contains(addresses, address)
	})
}

// inFlight returns the waitOver channel of each query that awaits its reply.
func (q *querier) inFlight() (waits []<-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, s := range q.servers {
		if s.inFlight != nil {
			waits = append(waits, s.inFlight.waitOver)
		}
	}
	return waits
}

// start queries a server, and returns the query's waitOver channel. A slow server gets briefWait in
// place of wait. If a query is in flight already, the new query is sent after its reply, and both
// queries share one wait.
func (q *querier) start(address string, wait time.Duration) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.servers[address]
	if s.slow {
		wait = briefWait
	}
	open := s.inFlight
	if open != nil {
		open.repeat = true
	} else {
		open = &query{done: make(chan struct{})}
		s.inFlight = open
		s.sent = time.Now()
		q.servers[address] = s
		q.work.Go(func() {
			defer close(open.done)
			for again := true; again; {
				again = q.sendOnce(address)
			}
		})
	}
	if open.waitOver == nil || wait > open.wait {
		over, left := make(chan struct{}), wait-time.Since(s.sent)
		open.wait, open.waitOver = wait, over
		q.work.Go(func() {
			defer close(over)
			q.waitWhileRunning(open.done, left)
		})
	}
	return open.waitOver
}

// sendOnce sends a server's query, and reports whether the query must be repeated.
func (q *querier) sendOnce(address string) (again bool) {
	sent := time.Now()
	err := q.send(address)
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.servers[address]
	again, s.inFlight.repeat = s.inFlight.repeat, false
	if !again {
		s.inFlight = nil
	}
	// After a timeout, further queries fail immediately with ErrSilent. Such a server is still slow.
	s.slow = time.Since(sent) >= q.slowAfter || conn.IsTimeout(err) || errors.Is(err, conn.ErrSilent)
	s.failed = err != nil
	q.servers[address] = s
	return again
}

// waitWhileRunning waits until done is closed, or this process has run for the time left. A process
// that is paused or throttled can't read a reply, so a step that ends late counts only in part.
func (q *querier) waitWhileRunning(done <-chan struct{}, left time.Duration) {
	for left > 0 {
		began := time.Now()
		select {
		case <-done:
			return
		case <-q.after(min(left, waitStep)):
			left -= min(time.Since(began), waitStep+waitStep/4)
		}
	}
}

// distinct returns the non-empty addresses, each once. A sentinel is listed twice if both the
// config and another sentinel name it.
func distinct(addresses []string) []string {
	known := slices.DeleteFunc(slices.Sorted(slices.Values(addresses)), func(a string) bool { return a == "" })
	return slices.Compact(known)
}
