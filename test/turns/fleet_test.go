// Package turns_test has fleets of services on one lock, on the virtual clock: each at its own
// distance from the server, and with work in its sections. `make bench-fleet` does the same with
// real processes and a real JVM.
package turns_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"go.uber.org/goleak"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/memredis"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

func TestMain(m *testing.M) {
	redistest.DiscardDefaultLog()
	goleak.VerifyTestMain(m)
}

const (
	ms    = time.Millisecond
	name  = "order:1001"
	usual = 2500 * time.Microsecond // a round trip
)

// service is one process. Its zero values are: in Go, a plain lock, 5 ms of work, the usual
// distance.
type service struct {
	java    *java
	lock    func(*redlatch.Client) redlatch.Locker
	bare    bool // it takes permits of a bare counter
	cfg     config.Config
	callers int
	work    time.Duration
	think   time.Duration // between two sections of a caller
	trip    time.Duration
}

// result is what a service has got.
type result struct {
	sections int
	held     time.Duration
	longest  time.Duration // wait
}

// network is a server in memory, which each client reaches through a relay of its own.
type network struct {
	t       *testing.T
	server  *redistest.Server
	redis   *memredis.Server // the same, without a distance
	running sync.WaitGroup
	scripts atomic.Int64 // that the clients in Go have sent
	heard   atomic.Int64 // messages that they have got
}

// virtual runs a test with a network. Its bounds hold on no real clock.
func virtual(t *testing.T, test func(t *testing.T, n *network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := &network{t: t}
		t.Cleanup(func() { n.running.Wait(); time.Sleep(time.Minute) })
		n.server = redistest.Start(t)
		n.redis = n.server.InMemory()
		test(t, n)
	})
}

// open makes a client at a distance.
func (n *network) open(cfg config.Config, trip time.Duration) *redlatch.Client {
	return n.openThrough(cfg, n.relay(trip))
}

func (n *network) openThrough(cfg config.Config, relay *redistest.Relay) *redlatch.Client {
	cfg.Servers = config.Single(relay.URL())
	return fixture.Client(n.t, cfg, nil)
}

// relay is a way to the server that counts scripts and messages.
func (n *network) relay(trip time.Duration) *redistest.Relay {
	relay := redistest.NewRelay(n.t, n.server)
	relay.RoundTrip(trip)
	relay.OnRequest(func(cmd []string) redistest.Action {
		if cmd[0] == "EVALSHA" {
			n.scripts.Add(1)
		}
		return redistest.Pass()
	})
	relay.OnMessage(func(redistest.Message) bool { n.heard.Add(1); return true })
	return relay
}

// acquire waits for the lock, and returns how to release it.
type acquire func() (release func())

func (n *network) start(s service) acquire {
	if s.java != nil {
		return s.java.start(n, s.trip)
	}
	client := n.open(s.cfg, s.trip)
	if s.bare {
		permits := semaphore.New(client, name)
		return func() func() {
			assert.NoError(n.t, permits.Acquire(context.Background(), 1))
			return func() { assert.NoError(n.t, permits.Release(context.Background(), 1)) }
		}
	}
	var lock redlatch.Locker = rlock.New(client, name)
	if s.lock != nil {
		lock = s.lock(client)
	}
	return func() func() {
		hold, err := lock.Lock(context.Background())
		assert.NoError(n.t, err)
		return func() { assert.NoError(n.t, hold.Unlock(context.Background())) }
	}
}

// run lets the services work for a time. Sections vary by a tenth.
func (n *network) run(length time.Duration, services ...service) []result {
	results, locks := make([]result, len(services)), make([]acquire, len(services))
	for i := range services {
		s := &services[i]
		if s.work == 0 {
			s.work = 5 * ms
		}
		if s.trip == 0 {
			s.trip = usual
		}
		locks[i] = n.start(*s)
	}
	var mu sync.Mutex
	var callers sync.WaitGroup
	end := time.Now().Add(length)
	for i, s := range services {
		for caller := range s.callers {
			random := rand.New(rand.NewPCG(uint64(i), uint64(caller)))
			callers.Go(func() {
				time.Sleep(time.Duration(random.Int64N(int64(10 * ms))))
				for asked := time.Now(); asked.Before(end); asked = time.Now() {
					release := locks[i]()
					got, work := time.Now(), s.work-s.work/10+time.Duration(random.Int64N(int64(s.work/5)))
					mu.Lock()
					r := &results[i]
					r.longest = max(r.longest, got.Sub(asked))
					if got.Before(end) {
						r.sections, r.held = r.sections+1, r.held+work
					}
					mu.Unlock()
					time.Sleep(work)
					release()
					time.Sleep(s.think)
				}
			})
		}
	}
	callers.Wait()
	n.t.Logf("%+v, in use %.2f", results, inUse(results, length))
	return results
}

// fleet is run on a network of its own.
func fleet(t *testing.T, length time.Duration, services ...service) (results []result) {
	t.Helper()
	virtual(t, func(_ *testing.T, n *network) { results = n.run(length, services...) })
	return results
}

func (r result) String() string {
	return fmt.Sprintf("%d sections (%v, longest wait %v)", r.sections, r.held.Round(ms), r.longest.Round(ms))
}

func inUse(results []result, length time.Duration) (share float64) {
	for _, r := range results {
		share += float64(r.held) / float64(length)
	}
	return share
}
