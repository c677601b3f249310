// Package overload_test offers more work than a server or a lock can serve, on the virtual clock.
// Requests arrive at a given rate whether or not the earlier ones have ended, as the users of a
// service do. `make bench` does the same on a real server, beside other libraries.
package overload_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"go.uber.org/goleak"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/seed"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

func TestMain(m *testing.M) {
	redistest.DiscardDefaultLog()
	goleak.VerifyTestMain(m)
}

const (
	ms  = time.Millisecond
	sec = time.Second
)

// everyCombination is true in make test-long. Otherwise a test of two parameters runs each of their
// values, but not each pair.
var everyCombination = size.Of(false, true)

// site is a server behind a relay, with its clients.
type site struct {
	t       *testing.T
	server  *redistest.Server
	relay   *redistest.Relay
	servers config.Servers
	clients []*redlatch.Client
	log     fixture.LogBuffer // of all clients

	shedding config.LoadShedding // of the clients that are opened from now on

	scripts, connections, questions atomic.Int64 // that have reached the relay
}

func newSite(t *testing.T, server *redistest.Server, relay *redistest.Relay, servers config.Servers) *site {
	s := &site{t: t, server: server, relay: relay, servers: servers}
	fixture.LoadScripts(t, &server.Endpoint)
	relay.RoundTrip(ms)
	s.answerQuestions(redistest.Pass())
	return s
}

// answerQuestions sets what becomes of the clients' questions about the server's load.
func (s *site) answerQuestions(answer redistest.Action) {
	s.relay.OnRequest(func(cmd []string) redistest.Action {
		switch cmd[0] {
		case "EVALSHA":
			s.scripts.Add(1)
		case "HELLO":
			s.connections.Add(1)
		case "INFO":
			if cmd[len(cmd)-1] == "commandstats" {
				s.questions.Add(1)
				return answer
			}
		}
		return redistest.Pass()
	})
}

func single(t *testing.T) *site {
	server := redistest.Start(t)
	relay := redistest.NewRelay(t, server)
	return newSite(t, server, relay, config.Single(relay.URL()))
}

func withReplica(t *testing.T) (*site, *redistest.Replicated) {
	servers := redistest.StartReplicated(t, 1)
	relay := redistest.NewRelay(t, servers.Master())
	return newSite(t, servers.Master().Server, relay, config.Primary(relay.URL())), servers
}

func (s *site) open(clients int) *site {
	for range clients {
		s.clients = append(s.clients, fixture.Client(s.t, config.Config{Servers: s.servers, LoadShedding: s.shedding}, nil, s.log.Option()))
	}
	return s
}

// kinds has every kind of lock, a multi-lock, and a semaphore with two permits.
func kinds() map[string]fixture.MakeLock {
	all := fixture.EveryKind()
	all["permit"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return semaphore.NewExpirable(c, name, semaphore.Total(2))
	}
	return all
}

// phase is a time with one rate of requests a second.
type phase struct {
	rate   float64
	length time.Duration
}

// load describes the requests. By default each takes a plain lock of its own name with Run.
type load struct {
	phases   []phase
	lock     fixture.MakeLock
	name     func(request int) string
	deadline time.Duration // of the request's context; 0: none
	options  []redlatch.AcquireOption
	work     time.Duration
	varies   bool          // the work takes between half and one and a half times as long
	call     caller        // nil: Run
	pause    time.Duration // of a pool's worker before each call, on average
	seed     uint64        // 0: that of the test
	hurry    hurry
	ended    func() bool // cuts the phases short; may be nil
}

// hurry gives some requests of a load, or some workers of a pool, less time and no work.
type hurry struct {
	every int // one in so many; 0: none
	limit time.Duration
	waits bool // limit is that of WithWait, and no deadline
}

func (h hurry) applies(request int) bool { return h.every > 0 && request%h.every == 0 }

func (h hurry) String() string {
	switch {
	case h.every == 0:
		return "no hurried calls"
	case h.waits:
		return fmt.Sprintf("one call in %d waits for %v", h.every, h.limit)
	default:
		return fmt.Sprintf("one call in %d has a deadline of %v", h.every, h.limit)
	}
}

type caller = func(context.Context, redlatch.Locker, func(context.Context) error, ...redlatch.AcquireOption) error

// request is what has become of one request. Times count from the start of the load.
type request struct {
	name                    string
	client                  int
	arrived, granted, ended time.Duration
	started, finished       bool // its work
	hurried                 bool
	err                     error
}

type requests []*request

// offer runs a load, and returns when all its requests have ended.
func (s *site) offer(l load) (all requests) {
	random := rand.New(rand.NewPCG(cmp.Or(l.seed, seed.Of(s.t)), 1))
	began := time.Now()
	var running sync.WaitGroup
	var at, phaseEnd time.Duration
	for _, p := range l.phases {
		for phaseEnd += p.length; at < phaseEnd; at += time.Duration(random.ExpFloat64() / p.rate * float64(sec)) {
			time.Sleep(time.Until(began.Add(at)))
			if l.ended != nil && l.ended() {
				break
			}
			r := &request{name: "item:" + strconv.Itoa(len(all)), client: random.IntN(len(s.clients)), arrived: at}
			r.hurried = l.hurry.applies(len(all))
			if l.name != nil {
				r.name = l.name(len(all))
			}
			work := l.work
			if l.varies {
				work = time.Duration((0.5 + random.Float64()) * float64(work))
			}
			all = append(all, r)
			running.Go(func() { l.serve(s.clients[r.client], r, began, work) })
		}
	}
	running.Wait()
	return all
}

// pool runs workers that each take a lock of their own, again and again.
func (s *site) pool(workers int, length time.Duration, l load) (all requests) {
	var running sync.WaitGroup
	var mu sync.Mutex
	began := time.Now()
	for i := range workers {
		running.Go(func() {
			random := rand.New(rand.NewPCG(l.seed, uint64(i))) //nolint:gosec // an index is not negative
			for time.Since(began) < length {
				time.Sleep(time.Duration(2 * random.Float64() * float64(l.pause)))
				r := &request{name: "worker:" + strconv.Itoa(i), client: i % len(s.clients), arrived: time.Since(began)}
				r.hurried = l.hurry.applies(i)
				if l.name != nil {
					r.name = l.name(i)
				}
				l.serve(s.clients[r.client], r, began, l.work)
				mu.Lock()
				all = append(all, r)
				mu.Unlock()
			}
		})
	}
	running.Wait()
	return all
}

// serve works as a database call does, which stops when its context ends.
func (l *load) serve(c *redlatch.Client, r *request, began time.Time, work time.Duration) {
	deadline, options := l.deadline, l.options
	if r.hurried {
		work = 0
		if l.hurry.waits {
			options = []redlatch.AcquireOption{redlatch.WithWait(l.hurry.limit)}
		} else {
			deadline = l.hurry.limit
		}
	}
	ctx := context.Background()
	if deadline > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, deadline)
		defer cancel()
	}
	var lock redlatch.Locker = rlock.New(c, r.name)
	if l.lock != nil {
		lock = l.lock(c, r.name)
	}
	call := l.call
	if call == nil {
		call = redlatch.Run
	}
	r.err = call(ctx, lock, func(ctx context.Context) error {
		r.started = true
		r.granted = time.Since(began)
		select {
		case <-time.After(work):
			r.finished = true
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}, options...)
	r.ended = time.Since(began)
}

func (all requests) count(fits func(*request) bool) (n int) {
	for _, r := range all {
		if fits(r) {
			n++
		}
	}
	return n
}

func (all requests) unhurried() requests {
	return slices.DeleteFunc(slices.Clone(all), func(r *request) bool { return r.hurried })
}

// finishedRate is how many sections a second have begun in a time, and have then finished.
func (all requests) finishedRate(from, to time.Duration) float64 {
	finished := all.count(func(r *request) bool { return r.finished && r.granted >= from && r.granted < to })
	return float64(finished) / (to - from).Seconds()
}

func (all requests) failed() int { return all.count(func(r *request) bool { return r.err != nil }) }

// lastFailure is when the last request arrived that has failed.
func (all requests) lastFailure() (at time.Duration) {
	for _, r := range all {
		if r.err != nil {
			at = r.arrived
		}
	}
	return at
}

// assertNoContention checks that no request was told of another owner.
func (all requests) assertNoContention(t *testing.T) {
	t.Helper()
	for _, r := range all {
		expected := r.err == nil || errors.Is(r.err, redlatch.ErrUnavailable) || errors.Is(r.err, context.DeadlineExceeded)
		if !assert.True(t, expected && !errors.Is(r.err, redlatch.ErrNotAcquired), "%v", r.err) {
			return
		}
	}
}
