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
	// waitStep is how often a wait for a reply checks whether this process has been paused.
	waitStep = 20 * time.Millisecond
)

// replyWait returns how long a round waits for a reply. A server that takes longer counts as slow.
func replyWait(cfg *config.Config) time.Duration { return min(roundValidity/2, cfg.Timeout/4) }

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
	slowAfter time.Duration                        // a server that takes this long counts as slow
	after     func(time.Duration) <-chan time.Time // time.After; tests replace it to simulate pauses
	work      sync.WaitGroup

	mu      sync.Mutex             // guards servers, and the fields of each query
	servers map[string]queryStatus // by address
}

// queryStatus describes the queries to one server. The zero value means that none was sent.
type queryStatus struct {
	inFlight *query    // nil if no query awaits its reply
	next     *query    // the query to send after inFlight, or nil
	sent     time.Time // when the last query was sent
	slow     bool      // the last finished query took too long
	failed   bool      // the last finished query returned an error
}

// query is a request whose reply has not arrived yet.
type query struct {
	wait     time.Duration   // how long rounds wait for the reply, counted from queryStatus.sent
	done     chan struct{}   // closed when the reply is stored, or the query has failed
	waitOver <-chan struct{} // closed together with done, or when wait has passed
}

func newQuerier(cfg *config.Config, send func(address string) error) *querier {
	return &querier{send: send, slowAfter: replyWait(cfg), after: time.After, servers: make(map[string]queryStatus)}
}

func (q *querier) status(address string) queryStatus {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.servers[address]
}

// forgetSlow clears every server's slow flag, so that its next query gets the full wait.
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

// waits returns the waitOver channels of the queries in flight.
func (q *querier) waits() (all []<-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, s := range q.servers {
		if s.inFlight != nil && s.inFlight.waitOver != nil {
			all = append(all, s.inFlight.waitOver)
		}
	}
	return all
}

// start queries a server, and returns a channel that is closed when the wait for the reply is over.
// A slow server gets briefWait in place of wait. If a query is in flight already, the new query is
// sent after its reply, and is awaited only if that reply comes in time.
func (q *querier) start(address string, wait time.Duration) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.servers[address]
	if s.slow {
		wait = briefWait
	}
	if s.inFlight == nil {
		s.inFlight, s.sent = &query{done: make(chan struct{})}, time.Now()
		q.work.Go(func() {
			for more := true; more; {
				more = q.sendOnce(address)
			}
		})
	} else if s.next == nil {
		s.next = &query{done: make(chan struct{})}
	}
	q.servers[address] = s
	if first := s.inFlight; wait > first.wait {
		left := wait - time.Since(s.sent)
		first.wait = wait
		first.waitOver = q.spawn(func() { q.waitWhileRunning(first.done, left) })
	}
	firstOver := s.inFlight.waitOver
	if s.next == nil {
		return firstOver
	}
	return q.spawn(func() {
		<-firstOver
		if !isPending(s.inFlight.done) {
			q.waitWhileRunning(s.next.done, wait)
		}
	})
}

// spawn runs work in a goroutine, and returns a channel that is closed when work has returned.
func (q *querier) spawn(work func()) <-chan struct{} {
	over := make(chan struct{})
	q.work.Go(func() {
		defer close(over)
		work()
	})
	return over
}

// sendOnce sends a server's query, and reports whether a further query is due.
func (q *querier) sendOnce(address string) (more bool) {
	sent := time.Now()
	err := q.send(address)
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.servers[address]
	close(s.inFlight.done)
	s.inFlight, s.next = s.next, nil
	if s.inFlight != nil {
		s.sent = time.Now()
	}
	// After a timeout, further queries fail immediately with ErrServerSilent. Such a server is still
	// slow.
	s.slow = time.Since(sent) >= q.slowAfter || conn.IsTimeout(err) || errors.Is(err, conn.ErrServerSilent)
	s.failed = err != nil
	q.servers[address] = s
	return s.inFlight != nil
}

// waitWhileRunning waits until done is closed, or this process has run for the time left. A process
// that is paused or starved of CPU time can't read a reply, so a step that ends late counts only in
// part.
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
