//go:build extras

package alerts_test

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/seed"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/observe/prometheus"
)

const ms = time.Millisecond

// These are the numbers of scrapes in a recording. recording.continued repeats the second half, so
// the first half must include the beginning of a lasting trouble, or all of a passing incident.
var (
	forATrouble   = size.Of(4, allScrapes)
	forAnIncident = size.Of(6, allScrapes)
)

// service is a process whose calls arrive at random, whether or not earlier calls have returned.
type service struct {
	t      *testing.T
	life   context.Context
	server *redistest.Server
	relay  *redistest.Relay
	cfg    config.Config

	lock           fixture.MakeLock
	name           string // of the lock; empty: each call has a lock of its own
	limitedBy      string
	patience, work time.Duration
	perSecond      atomic.Int64
	program        func(*redlatch.Client) // if not nil, runs in place of the calls

	running       sync.WaitGroup
	log           fixture.LogBuffer
	calls, failed atomic.Int64
}

func (s *service) serveAt(server *redistest.Server) {
	fixture.LoadScripts(s.t, &server.Endpoint)
	s.server = server
	s.relay = redistest.NewRelay(s.t, server)
	s.relay.RoundTrip(ms)
	s.cfg.Servers = config.Single(s.relay.URL())
}

// after runs an incident once the service has been running for d.
func (s *service) after(d time.Duration, incident func()) {
	s.running.Go(func() {
		time.Sleep(d)
		incident()
	})
}

// record runs the service, and returns what Prometheus would have scraped.
func (s *service) record(length int) (scrapes recording) {
	m := prometheus.New(prometheus.Options{})
	c := fixture.Client(s.t, s.cfg, nil, redlatch.WithObserver(m), s.log.Option())
	m.Watch(c)
	random := rand.New(rand.NewPCG(seed.Of(s.t), 1))
	s.running.Go(func() {
		if s.program != nil {
			s.program(c)
			return
		}
		for s.life.Err() == nil {
			s.running.Go(func() { s.call(c) })
			time.Sleep(time.Duration(random.ExpFloat64() * float64(time.Second) / float64(s.perSecond.Load())))
		}
	})
	for range length {
		time.Sleep(scrapeEvery)
		scrapes = append(scrapes, samples(s.t, m))
	}
	return scrapes
}

func (s *service) call(c *redlatch.Client) {
	name := "order:" + strconv.FormatInt(s.calls.Add(1), 10)
	if s.name != "" {
		name = s.name
	}
	ctx, cancel := context.WithCancel(s.life)
	defer cancel()
	var opts []redlatch.AcquireOption
	switch s.limitedBy {
	case "deadline":
		ctx, cancel = context.WithTimeout(ctx, s.patience)
		defer cancel()
	case "cancel":
		defer time.AfterFunc(s.patience, cancel).Stop()
	case "WithWait":
		opts = append(opts, redlatch.WithWait(s.patience))
	case "TryLock":
		opts = append(opts, redlatch.WithWait(0))
	}
	if err := redlatch.Run(ctx, s.lock(c, name), s.doWork, opts...); err != nil && s.life.Err() == nil {
		s.failed.Add(1)
	}
}

func (s *service) doWork(ctx context.Context) error {
	select {
	case <-time.After(s.work):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
