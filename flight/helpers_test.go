package flight_test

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
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/redlatchtest"
)

func TestMain(m *testing.M) { fixture.Main(m) }

const (
	prefix  = "lock:rebuild:"
	key     = "prices"
	timeout = time.Minute
	lease   = config.DefaultLockWatchdogTimeout
	ms      = time.Millisecond
)

var errBuild = errors.New("the build has failed")

type group = flight.Group[int64]

// virtual is fixture.Virtual for tests that would take minutes on the real clock.
func virtual(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the goroutines of a closed connection sleep once more
		test(t)
	})
}

// withServer runs a test on the virtual clock.
func withServer(t *testing.T, test func(t *testing.T, server *redlatchtest.Server)) {
	t.Helper()
	t.Parallel()
	virtual(t, func(t *testing.T) { test(t, redlatchtest.New(t)) })
}

// serverCase is withServer in a subtest.
func serverCase(t *testing.T, name string, test func(t *testing.T, server *redlatchtest.Server)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		virtual(t, func(t *testing.T) { test(t, redlatchtest.New(t)) })
	})
}

func newGroup(client *redlatch.Client, opts ...flight.Option) *group {
	return flight.NewGroup[int64](client, prefix, timeout, opts...)
}

// pods returns the groups of n processes.
func pods(server *redlatchtest.Server, n int, opts ...flight.Option) (groups []*group) {
	for range n {
		groups = append(groups, newGroup(server.Client(), opts...))
	}
	return groups
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func within(t *testing.T, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// together makes n calls at once, and returns the errors of those that fail.
func together(n int, call func(i int) error) []error {
	errs := make([]error, n)
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() { errs[i] = call(i) })
	}
	calls.Wait()
	return slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}

// entry caches one row of a database, for all processes. 0 stands for a missing value.
type entry struct {
	takes, latency            time.Duration // of a build, and of a read of the cache
	row, cached               atomic.Int64
	builds, running, overlaps atomic.Int32
	gets                      atomic.Int32
}

func newEntry(takes time.Duration) *entry {
	e := &entry{takes: takes}
	e.row.Store(1)
	return e
}

func (e *entry) get(context.Context) (value int64, found bool, err error) {
	e.gets.Add(1)
	value = e.cached.Load()
	time.Sleep(e.latency)
	return value, value != 0, nil
}

func (e *entry) build(ctx context.Context) (int64, error) {
	value := e.row.Load()
	e.builds.Add(1)
	if e.running.Add(1) > 1 {
		e.overlaps.Add(1)
	}
	defer e.running.Add(-1)
	if err := sleep(ctx, e.takes); err != nil {
		return 0, err
	}
	e.cached.Store(value)
	return value, nil
}

// read calls Do, and has an error for a value that the row did not have at the start of the call.
func (e *entry) read(ctx context.Context, g *group) error {
	want := e.row.Load()
	value, err := g.Do(ctx, key, e.get, e.build)
	if err == nil && value < want {
		return errors.New("the value is old")
	}
	return err
}

// startRead is read in the background.
func (e *entry) startRead(t *testing.T, g *group) *fixture.Call {
	t.Helper()
	return fixture.Go(t, func() error { return e.read(t.Context(), g) })
}

// invalidate changes the row, and then deletes the value under the key's lock, as Java does.
func (e *entry) invalidate(ctx context.Context, g *group) error {
	e.row.Add(1)
	return redlatch.Run(ctx, g.Locker(key), func(context.Context) error { e.cached.Store(0); return nil })
}

func (e *entry) requireBuilds(t *testing.T, n int) {
	t.Helper()
	require.Equal(t, n, int(e.builds.Load()), "the builds")
	require.Zero(t, e.overlaps.Load(), "builds have overlapped")
}
