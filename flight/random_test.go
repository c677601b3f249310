package flight_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/seed"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

var seeds = flag.Uint64("seeds", size.Of(size.Sampled[uint64](12, 1), 200), "how many seeds the test of random trouble tries")

const (
	stormLength  = time.Minute
	stormLease   = 6 * time.Second
	stormTimeout = 8 * time.Second
	longestFault = 8 * time.Second
	hangs        = 45 * time.Second // longer than callBound, so a caller must not wait for such a build

	// A call waits for the lock and for the build. The last attempt to lock and the release can each
	// wait for a silent server.
	callBound = 2*stormTimeout + time.Second + 2*config.DefaultTimeout + readLatency*3
	// readLatency is the longest time that the cache takes to answer.
	readLatency = 20 * ms
)

// Processes stop and crash, Redis stalls, requests and replies are lost, callers leave, and builds
// and reads fail, panic and hang.
func TestGroupKeepsItsPromisesInRandomTrouble(t *testing.T) {
	t.Parallel()
	for n := range *seeds {
		n += seed.Of(t)
		t.Run(fmt.Sprint("seed ", n), func(t *testing.T) {
			t.Parallel()
			virtual(t, func(t *testing.T) {
				s := newStorm(t, n)
				s.play()
				s.requireRecovery()
			})
		})
	}
}

type storm struct {
	t        *testing.T
	server   *redistest.Server
	hosts    []*host
	rows     []*row
	troubled atomic.Bool
	running  sync.WaitGroup // calls and faults

	dice   sync.Mutex // guards random
	random *rand.Rand
}

// host runs one process at a time, behind a relay of its own.
type host struct {
	relay   *redistest.Relay
	process atomic.Pointer[process]
	hit     atomic.Bool // a fault is under way
}

type process struct {
	client *redlatch.Client
	group  *group
}

// row is one key: its data in a database, and its value in the shared cache.
type row struct {
	key string

	mu          sync.Mutex // guards the rest
	version     int64      // in the database
	cached      int64      // 0: missing
	invalidated int64      // the version for which an invalidation has deleted the value
	builders    []*redlatch.Hold
}

func newStorm(t *testing.T, seed uint64) *storm {
	s := &storm{t: t, server: redistest.Start(t), random: rand.New(rand.NewPCG(seed, 1))}
	fixture.LoadScripts(t, &s.server.Endpoint)
	s.rows = []*row{{key: "a", version: 1}, {key: "{b}", version: 1}}
	for range 2 + s.draw(4) {
		h := &host{relay: redistest.NewRelay(t, s.server)}
		h.relay.RoundTrip(ms + s.drawTime(20*ms))
		s.boot(h)
		h.relay.OnRequest(func(cmd []string) redistest.Action { return s.onRequest(h, cmd) })
		s.hosts = append(s.hosts, h)
	}
	return s
}

func (s *storm) draw(n int) int {
	s.dice.Lock()
	defer s.dice.Unlock()
	return s.random.IntN(n)
}

func (s *storm) drawTime(limit time.Duration) time.Duration {
	return time.Duration(s.draw(int(limit/ms))) * ms
}

func (s *storm) boot(h *host) {
	client := fixture.Client(s.t, config.Config{Servers: config.Single(h.relay.URL()), LazyOpen: true, LockWatchdogTimeout: stormLease}, nil)
	h.process.Store(&process{client, flight.NewGroup[int64](client, prefix, stormTimeout)})
}

// play returns when all calls and faults are over.
func (s *storm) play() {
	s.troubled.Store(true)
	s.running.Go(func() {
		time.Sleep(s.drawTime(stormLength))
		s.server.Stop(s.t)
		time.Sleep(s.drawTime(longestFault))
		s.server.Cont(s.t)
	})
	for began := time.Now(); time.Since(began) < stormLength; time.Sleep(s.drawTime(300 * ms)) {
		h, r := s.hosts[s.draw(len(s.hosts))], s.rows[s.draw(len(s.rows))]
		switch g, event := h.process.Load().group, s.draw(200); {
		case event == 0:
			s.running.Go(func() { s.hit(h) })
		case event < 30:
			s.running.Go(func() { s.invalidate(g, r) })
		default:
			s.running.Go(func() { _ = s.read(s.t.Context(), g, r) }) // read judges the result
		}
	}
	s.troubled.Store(false)
	s.running.Wait()
}

// hit stops or crashes the host's process and starts another, or takes the host off the network.
func (s *storm) hit(h *host) {
	if h.hit.Swap(true) {
		return
	}
	defer h.hit.Store(false)
	over, client := time.After(s.drawTime(longestFault)), h.process.Load().client
	switch s.draw(3) {
	case 0:
		_ = client.Drain(within(s.t, time.Second))
		<-over
		s.boot(h)
	case 1:
		h.relay.Down()
		_ = client.Close()
		<-over
		h.relay.Up(s.t)
		s.boot(h)
	default:
		h.relay.Down()
		<-over
		h.relay.Up(s.t)
	}
}

// onRequest aims faults at scripts, because a random time would rarely fall between two of them.
func (s *storm) onRequest(h *host, cmd []string) redistest.Action {
	if !s.troubled.Load() || !redistest.SendsScript()(cmd) {
		return redistest.Pass()
	}
	switch s.draw(100) {
	case 0:
		s.running.Go(func() { time.Sleep(s.drawTime(20 * ms)); s.hit(h) })
	case 1, 2, 3, 4, 5, 6:
		late := make(chan struct{})
		s.running.Go(func() { time.Sleep(s.drawTime(longestFault / 2)); close(late) })
		return fixture.Faults[s.draw(len(fixture.Faults))].Action(late)
	}
	return redistest.Pass()
}

// read calls Do, and checks how long that takes and how old the value is.
func (s *storm) read(ctx context.Context, g *group, r *row) error {
	bound := callBound
	if s.troubled.Load() && s.draw(3) == 0 {
		patience := s.drawTime(3 * time.Second)
		ctx, bound = within(s.t, patience), patience+2*readLatency
	}
	r.mu.Lock()
	oldest := max(r.invalidated, 1)
	r.mu.Unlock()
	began := time.Now()
	value, err := g.Do(ctx, r.key,
		func(inner context.Context) (int64, bool, error) {
			if byFlight := inner != ctx; byFlight && s.troubled.Load() {
				return s.troubledGet(inner, r)
			}
			return s.get(r)
		},
		func(ctx context.Context) (int64, error) { return s.build(ctx, r) })
	assert.LessOrEqual(s.t, time.Since(began), bound, "a caller has waited too long: %v", err)
	if err == nil {
		assert.GreaterOrEqual(s.t, value, oldest, "an old value has survived an invalidation")
	}
	return err
}

func (s *storm) get(r *row) (value int64, found bool, err error) {
	time.Sleep(s.drawTime(readLatency))
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cached, r.cached != 0, nil
}

// troubledGet is a flight's read, whose reply can be so late that its value is old by then.
func (s *storm) troubledGet(ctx context.Context, r *row) (value int64, found bool, err error) {
	value, found, err = s.get(r)
	early := redlatch.HoldOf(ctx) == nil
	switch fate := s.draw(30); {
	case fate == 0:
		panic("a bug")
	case fate == 1:
		return value, found, errBuild
	case fate < 4:
		time.Sleep(s.drawTime(3 * time.Second))
	case early:
		err = sleep(ctx, s.drawTime(time.Second))
	}
	// Nothing is promised for a read whose lock was lost meanwhile.
	return value, found, errors.Join(err, ctx.Err())
}

// build stores its value only while its lock holds, because nothing is promised otherwise.
func (s *storm) build(ctx context.Context, r *row) (int64, error) {
	hold := redlatch.HoldOf(ctx)
	version := s.enter(r, hold)
	defer r.leave(hold)
	fate := s.draw(30)
	switch {
	case !s.troubled.Load():
	case fate == 0:
		time.Sleep(hangs)
	case fate == 1:
		panic("a bug")
	case fate == 2:
		return 0, errBuild
	case fate < 6:
		_ = sleep(ctx, s.drawTime(stormTimeout+2*time.Second)) // the context is checked below
	default:
		_ = sleep(ctx, s.drawTime(time.Second))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := errors.Join(hold.Err(), ctx.Err()); err != nil {
		return 0, err
	}
	r.cached = version
	return version, nil
}

// enter checks that a build under a valid lock is needed and alone. It returns the row's version.
func (s *storm) enter(r *row, hold *redlatch.Hold) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	assert.NotNil(s.t, hold, "a build has no lock")
	if hold.Err() == nil {
		assert.Zero(s.t, r.cached, "a stored value is built again")
		assert.False(s.t, slices.ContainsFunc(r.builders, func(h *redlatch.Hold) bool { return h.Err() == nil }), "two builds overlap")
	}
	r.builders = append(r.builders, hold)
	return r.version
}

func (r *row) leave(hold *redlatch.Hold) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.builders = slices.DeleteFunc(r.builders, func(h *redlatch.Hold) bool { return h == hold })
}

// invalidate changes the row, and then deletes its value under the key's lock, if it gets that.
func (s *storm) invalidate(g *group, r *row) {
	r.mu.Lock()
	r.version++
	version := r.version
	r.mu.Unlock()
	_ = redlatch.Run(s.t.Context(), g.Locker(r.key), func(ctx context.Context) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if redlatch.HoldOf(ctx).Err() == nil {
			r.cached, r.invalidated = 0, max(r.invalidated, version)
		}
		return nil
	}, redlatch.WithWait(stormTimeout))
}

// requireRecovery checks that each process can build each key again, also beside a build that still
// hangs, and that nothing is left then.
func (s *storm) requireRecovery() {
	time.Sleep(stormTimeout + stormLease)
	for _, h := range s.hosts {
		for _, r := range s.rows {
			g := h.process.Load().group
			s.invalidate(g, r)
			require.NoError(s.t, s.read(s.t.Context(), g, r))
			require.Equal(s.t, r.version, r.cached)
		}
	}
	time.Sleep(hangs)
	for _, h := range s.hosts {
		p := h.process.Load()
		require.Zero(s.t, p.client.Stats())
		require.Zero(s.t, p.group.Flights())
	}
	fixture.RequireNothingLeft(s.t, s.server)
}
