package periodic_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/periodic"
	"github.com/redlatch/redlatch/redlatchtest"
)

func TestMain(m *testing.M) { fixture.Main(m) }

// The job of most tests is due at 00:05, 00:10 and so on. Idle clients ping, so hours are costly.
const (
	name     = "lock:job:report"
	interval = 5 * time.Minute
	maxDelay = time.Minute
	lease    = config.DefaultLockWatchdogTimeout
	ms       = time.Millisecond
)

var (
	midnight = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) // when the virtual clock starts
	firstDue = midnight.Add(interval)
	errWork  = errors.New("the work has failed")
	errBug   = errors.New("the work has a bug") // for panics
)

// virtual is fixture.Virtual for tests that need the time of day, and so can't use the real clock.
func virtual(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the goroutines of a closed connection sleep once more
		test(t)
	})
}

// at sleeps until d after the first due time.
func at(d time.Duration) { time.Sleep(time.Until(firstDue.Add(d))) }

// takes is work that needs d, unless its context ends.
func takes(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// times is a schedule that ends.
type times []time.Time

func (s times) Next(t time.Time) time.Time {
	if i := slices.IndexFunc(s, t.Before); i >= 0 {
		return s[i]
	}
	return time.Time{}
}

type scheduleFunc func(time.Time) time.Time

func (f scheduleFunc) Next(t time.Time) time.Time { return f(t) }

// entry is one call of the work.
type entry struct {
	pod               *pod
	due, began, ended time.Time
	outcome           string // "running", "finished", "failed" or "interrupted"
}

// fleet is the processes that run one job, and what they have done and reported. Set its first
// fields before the pods start.
type fleet struct {
	*redlatchtest.Server // nil if the test has other servers

	t        *testing.T
	open     func(config.Config, ...redlatch.Option) *redlatch.Client
	config   config.Config
	name     string
	schedule periodic.Schedule
	options  []periodic.Option
	work     func(context.Context) error
	log      fixture.LogBuffer
	ahead    atomic.Int64 // how far the pods' clock is ahead of the test's

	panics   atomic.Int32
	mu       sync.Mutex // guards the rest
	entries  []entry
	overlaps int
	results  []periodic.Result
}

// newFleet makes a fleet without pods, for servers that the test has started.
func newFleet(t *testing.T, servers config.Servers) *fleet {
	return &fleet{
		t: t, name: name, schedule: periodic.Every(interval), work: takes(time.Second),
		config: config.Config{Servers: servers}, options: []periodic.Option{periodic.WithMaxDelay(maxDelay)},
		open: func(cfg config.Config, opts ...redlatch.Option) *redlatch.Client {
			return fixture.Client(t, cfg, nil, opts...)
		},
	}
}

// withFleet runs a test on the virtual clock. The test begins 10 s before the first due time.
func withFleet(t *testing.T, test func(t *testing.T, f *fleet)) {
	t.Helper()
	t.Parallel()
	virtual(t, func(t *testing.T) {
		at(-10 * time.Second)
		server := redlatchtest.New(t)
		f := newFleet(t, config.Single(server.URL()))
		f.Server, f.open = server, server.Open
		f.config.LazyOpen = true
		test(t, f)
	})
}

// fleetCase is withFleet in a subtest.
func fleetCase(t *testing.T, name string, test func(t *testing.T, f *fleet)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { withFleet(t, test) })
}

// pod is a process that runs the job.
type pod struct {
	client *redlatch.Client
	cancel context.CancelFunc
	run    *fixture.Call
}

// start starts n pods, and returns the last.
func (f *fleet) start(n int, opts ...periodic.Option) (p *pod) {
	for range n {
		p = f.startOn(f.open(f.config, f.log.Option()), opts...)
	}
	return p
}

func (f *fleet) startOn(client *redlatch.Client, opts ...periodic.Option) *pod {
	ctx, cancel := context.WithCancel(f.t.Context())
	p := &pod{client: client, cancel: cancel}
	opts = slices.Concat([]periodic.Option{periodic.WithReport(f.record), periodic.WithClock(f.now)}, f.options, opts)
	job := periodic.New(client, f.name, f.schedule, opts...)
	p.run = fixture.Go(f.t, func() error {
		for {
			if err := f.runUntilPanic(ctx, job, p); !errors.Is(err, errBug) {
				return err
			}
		}
	})
	f.t.Cleanup(p.stop)
	return p
}

// runUntilPanic stands for a process that a panic with errBug ends, and that is started again.
func (f *fleet) runUntilPanic(ctx context.Context, job *periodic.Job, p *pod) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			if err, _ = reason.(error); !errors.Is(err, errBug) {
				panic(reason)
			}
			f.panics.Add(1)
		}
	}()
	return job.Run(ctx, func(ctx context.Context) error { return f.perform(ctx, p, periodic.Due(ctx)) })
}

// now is the pods' time of day.
func (f *fleet) now() time.Time { return time.Now().Add(time.Duration(f.ahead.Load())) }

// stepClock sets the pods' clock forward, or back if d is negative.
func (f *fleet) stepClock(d time.Duration) { f.ahead.Add(int64(d)) }

// stop ends a pod as a deploy does.
func (p *pod) stop() {
	p.cancel()
	<-p.run.Done
	_ = p.client.Close()
}

// crash ends a pod, whose locks stay in Redis.
func (f *fleet) crash(p *pod) {
	f.Down()
	_ = p.client.Close()
	p.stop()
	f.Up()
}

// perform calls the work, and keeps an entry.
func (f *fleet) perform(ctx context.Context, p *pod, due time.Time) error {
	f.mu.Lock()
	if slices.ContainsFunc(f.entries, func(e entry) bool { return e.outcome == "running" }) {
		f.overlaps++
	}
	i := len(f.entries)
	f.entries = append(f.entries, entry{pod: p, due: due, began: time.Now(), outcome: "running"})
	f.mu.Unlock()
	outcome := "interrupted" // also by a panic
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.entries[i].ended, f.entries[i].outcome = time.Now(), outcome
	}()
	err := f.work(ctx)
	if err == nil {
		outcome = "finished"
	} else if ctx.Err() == nil {
		outcome = "failed"
	}
	return err
}

func (f *fleet) record(r periodic.Result) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.results = append(f.results, r)
}

func (f *fleet) runs() []entry {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.entries)
}

func (f *fleet) reports() []periodic.Result {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.results)
}

// outcomes has the due time and the outcome of each run, such as "00:05 finished".
func (f *fleet) outcomes() (all []string) {
	for _, e := range f.runs() {
		all = append(all, e.due.UTC().Format("15:04 ")+e.outcome)
	}
	return all
}

// dueTimes has the due time of each run in UTC, such as "00:05".
func (f *fleet) dueTimes() (all []string) {
	for _, e := range f.runs() {
		all = append(all, e.due.UTC().Format("15:04"))
	}
	return all
}

// requireRuns checks the outcomes, and that no runs have overlapped.
func (f *fleet) requireRuns(want ...string) {
	f.t.Helper()
	require.Equal(f.t, want, f.outcomes(), "the runs")
	f.requireNoOverlap()
}

func (f *fleet) requireNoOverlap() {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	require.Zero(f.t, f.overlaps, "runs have overlapped")
}

// requireReports checks the results of all pods, such as "00:05 missed", in any order.
func (f *fleet) requireReports(want ...string) {
	f.t.Helper()
	var got []string
	for _, r := range f.reports() {
		var word string
		switch missed := errors.Is(r.Err, periodic.ErrMissed); {
		case r.Ran && r.Err == nil:
			word = "succeeded"
		case r.Ran && !missed:
			word = "failed"
		case !r.Ran && missed:
			word = "missed"
		}
		got = append(got, r.Due.UTC().Format("15:04 ")+word)
	}
	require.ElementsMatch(f.t, want, got, "the reports: %v", f.reports())
}

// outages are the two ways in which Redis is away. Each returns the function that ends the outage.
var outages = map[string]func(*fleet) (end func()){
	"down":   func(f *fleet) func() { f.Down(); return f.Up },
	"frozen": func(f *fleet) func() { f.Freeze(); return f.Thaw },
}
