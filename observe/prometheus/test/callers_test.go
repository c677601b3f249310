//go:build extras

package alerts_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/observe/prometheus"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// The services of this file call rarely, so they can run for as long as the alerts need. The busy
// services are in causes_test.go.

const stuckName = "order:stuck"

// process has two clients with one observer. Only watched was given to Metrics.Watch.
type process struct {
	t                  *testing.T
	watched, unwatched *redlatch.Client
	others             [2]*redlatch.Client // of another service
}

// expect checks a caller's error. Callers have their own goroutines, and must not stop the test.
func (p process) expect(err, want error) {
	p.t.Helper()
	assert.ErrorIs(p.t, err, want)
}

// A caller is called again and again until ctx is done.
type caller func(ctx context.Context, p process)

func locks(name string, wait, work, pause time.Duration) caller {
	return func(ctx context.Context, p process) {
		if hold, err := rlock.New(p.watched, name).Lock(ctx, redlatch.WithWait(wait)); err == nil {
			time.Sleep(work)
			_ = hold.Unlock(context.WithoutCancel(ctx)) // a loss would raise an alert
		}
		time.Sleep(pause)
	}
}

func hangsUpAfter(patience time.Duration) caller {
	return func(ctx context.Context, p process) {
		ctx, hangUp := context.WithCancel(ctx)
		defer hangUp()
		time.AfterFunc(patience, hangUp)
		p.expect(redlatch.Run(ctx, rlock.New(p.watched, stuckName), block), context.Canceled)
		time.Sleep(20 * time.Second)
	}
}

// readsCacheOfOthers misses a value once a minute, just after two pods of another service. So this
// process always finds the value without the lock, and never acquires.
func readsCacheOfOthers(ctx context.Context, p process) {
	ctx = context.WithoutCancel(ctx)
	var stored atomic.Bool
	get := func(context.Context) (int, bool, error) { time.Sleep(ms); return 1, stored.Load(), nil }
	build := func(context.Context) (int, error) { time.Sleep(3 * time.Second); stored.Store(true); return 1, nil }
	var calls sync.WaitGroup
	for _, client := range append(p.others[:], p.watched) {
		calls.Go(func() {
			_, err := flight.NewGroup[int](client, "price:", time.Minute).Do(ctx, "tea", get, build)
			p.expect(err, nil)
		})
		time.Sleep(10 * ms)
	}
	calls.Wait()
	time.Sleep(time.Minute)
}

// losesAt lets one lease expire, between two scrapes.
func losesAt(at time.Duration) caller {
	return func(ctx context.Context, p process) {
		time.Sleep(at)
		err := redlatch.Run(ctx, rlock.New(p.watched, "invoice:1"), block, redlatch.WithLease(time.Second))
		p.expect(err, redlatch.ErrLost)
		<-ctx.Done()
	}
}

func block(ctx context.Context) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

func buysSoldOut(wait, pause time.Duration) caller {
	return func(ctx context.Context, p process) {
		err := semaphore.New(p.watched, "seats").Acquire(ctx, 1, redlatch.WithWait(wait))
		if ctx.Err() == nil {
			p.expect(err, redlatch.ErrNotAcquired)
		}
		time.Sleep(pause)
	}
}

func pollsLatch(ctx context.Context, p process) {
	latch := countdown.New(p.watched, "import")
	_, err := latch.TrySetCount(context.WithoutCancel(ctx), 1)
	p.expect(err, nil)
	ctx, cancel := context.WithTimeout(ctx, 22*time.Second)
	defer cancel()
	err = latch.Wait(ctx)
	p.expect(err, ctx.Err())
}

// standsBy is a leader's standby as docs/monitoring.md describes it.
func standsBy(ctx context.Context, p process) {
	p.expect(leader.Run(ctx, rlock.New(p.unwatched, stuckName), block), context.Canceled)
}

// runCallers records a service while another service holds stuckName for ever.
func runCallers(t *testing.T, callers []caller) (scrapes recording) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		redlatchtest.Hold(t, rlock.New(server.Java(), stuckName))
		m := prometheus.New(prometheus.Options{Group: func(name string) string {
			group, _, _ := strings.Cut(name, ":")
			return group
		}})
		p := process{t, server.Client(redlatch.WithObserver(m)), server.Client(redlatch.WithObserver(m)), [2]*redlatch.Client{server.Client(), server.Client()}}
		m.Watch(p.watched)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		for _, call := range callers {
			running.Go(func() {
				for ctx.Err() == nil {
					call(ctx, p)
				}
			})
		}
		for range allScrapes {
			time.Sleep(scrapeEvery)
			synctest.Wait()
			scrapes = append(scrapes, samples(t, m))
		}
	})
	return scrapes
}

func TestStuckAndLostLocksAlertAndIntendedWaitsDoNot(t *testing.T) {
	t.Parallel()
	const second, minute, hour = time.Second, time.Minute, time.Hour
	busy := locks("order:busy", hour, 2*second, 0)
	forever := locks(stuckName, hour, 0, 0)
	goodEvery := func(pause time.Duration) caller { return locks("order:good", second, 0, pause) }
	alerts := newMonitor(t)
	for _, c := range []struct {
		name, alerts string
		callers      []caller
	}{
		{"long waits time out among many good calls", "LongWaits", []caller{locks(stuckName, 30*second, 0, minute), goodEvery(2 * second)}},
		{"short waits time out", "NoneAcquired", []caller{locks(stuckName, 3*second, 0, 44*second)}},
		{"one call in ten meets a stuck name", "NoneAcquired", []caller{locks(stuckName, 2*second, 0, 61*second), goodEvery(7 * second)}},
		{"all callers hang up at a stuck lock", "NoneAcquired", []caller{hangsUpAfter(200 * ms)}},
		{"a call waits for ever", "StuckWaiters", []caller{forever, goodEvery(minute)}},
		{"a call waits for ever beside a standby", "StuckWaiters", []caller{forever, standsBy}},
		{"a hold is lost before the first scrape", "LockLost", []caller{losesAt(0)}},
		{"the first hold is lost between two scrapes", "LockLost", []caller{losesAt(7*minute + second)}},

		{"somebody always waits, but not for long", "", []caller{busy, busy, busy}},
		{"a job finds its lock taken", "", []caller{locks(stuckName, 0, 0, minute)}},
		{"a semaphore is sold out", "", []caller{buysSoldOut(100*ms, 11*second)}},
		{"a buyer always waits at a sold-out semaphore", "", []caller{buysSoldOut(22*second, 0), buysSoldOut(13*second, 0)}},
		{"a latch stays closed", "", []caller{pollsLatch}},
		{"another service builds a shared cache", "", []caller{readsCacheOfOthers}},
		{"a leader's standby", "", []caller{standsBy}},
	} {
		check := func(fired []string) { assert.Equal(t, c.alerts, strings.Join(fired, " "), c.name) }
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			alerts.add(runCallers(t, c.callers), check)
		})
	}
}
