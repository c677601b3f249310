package flight_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/redlatchtest"
)

// twoAhead lets two other pods hold the key's lock for a second each. The first calls store before
// its release. A flight that begins now sees a release after 1 s, and gets the lock after 2 s.
func twoAhead(t *testing.T, server *redlatchtest.Server, store func()) {
	t.Helper()
	for _, then := range []func(){store, func() {}} {
		lock := newGroup(server.Client()).Locker(key)
		fixture.Go(t, func() error {
			return redlatch.Run(t.Context(), lock, func(context.Context) error { time.Sleep(time.Second); then(); return nil })
		})
		time.Sleep(ms)
	}
}

// If the pods took the lock one after another, the last of 300 would have the value after 18 s.
func TestPodsReadTheBuiltValueTogether(t *testing.T) {
	for _, c := range []struct {
		pods               int
		trip, read, within time.Duration
	}{
		{size.Of(40, 300), 20 * ms, 20 * ms, 400 * ms},
		{30, ms, 40 * ms, 300 * ms},
		{30, ms, time.Second, 3200 * ms},
	} {
		t.Run(fmt.Sprint(c.pods, " pods, reads of ", c.read), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				server := redlatchtest.New(t)
				groups, e := pods(server, c.pods), newEntry(100*ms)
				e.latency = c.read
				server.Delay(c.trip)
				began := time.Now()
				require.Empty(t, together(c.pods, func(i int) error { return e.read(t.Context(), groups[i]) }))
				t.Logf("the last pod has the value after %v, and %d reads", time.Since(began), e.gets.Load())
				require.LessOrEqual(t, time.Since(began), c.within)
				require.LessOrEqual(t, int(e.gets.Load()), 2*c.pods+5)
				e.requireBuilds(t, 1)

				began = time.Now()
				require.NoError(t, e.invalidate(t.Context(), groups[0]))
				require.Less(t, time.Since(began), 100*ms+10*c.trip, "pods have stayed in the line")
			})
		})
	}
}

// Pods that leave the line cancel their calls, which must not look like callers that hang up. The
// alerts count the events that have a cause, a long hold, a cut-off hold or a bad result.
func TestHerdAfterHerdLogsNothingAndCausesNoAlert(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		herds := size.Sampled(40, 8)
		var log fixture.LogBuffer
		var groups []*group
		seen := make(fixture.Events, 1000*herds)
		for range 8 {
			groups = append(groups, newGroup(server.Client(log.Option(), redlatch.WithObserver(seen))))
		}
		server.Delay(5 * ms)
		e := newEntry(50 * ms)
		for herd := range herds {
			e.latency = time.Duration(herd%8) * 2 * ms // so that some reads end just as the lock is granted
			require.NoError(t, e.invalidate(t.Context(), groups[herd%len(groups)]))
			require.Empty(t, together(3*len(groups), func(i int) error { return e.read(within(t, time.Second), groups[i%len(groups)]) }))
		}
		time.Sleep(time.Minute)
		e.requireBuilds(t, herds)
		require.Empty(t, log.String())
		require.Empty(t, fixture.Locks(server.Keys()))
		results := map[string]int{}
		for len(seen) > 0 {
			event := <-seen
			require.Empty(t, event.Cause, "%v", event)
			require.NotContains(t, []redlatch.EventKind{redlatch.EventHeldLong, redlatch.EventCutOff}, event.Kind)
			results[event.Result()]++
		}
		require.Greater(t, results["canceled"], herds, "the pods must have left the line")
		require.Len(t, results, 2, "%v", results)
	})
}

// get can be a query of the database. Neither time nor more callers may multiply its calls, and
// builds that fail in all pods may not make them grow with the square of the fleet.
func TestWaitingPodsReadSeldom(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		pods, callers, further int // further reads of a pod, beside the first of each caller
		takes                  time.Duration
		fail                   bool
	}{
		"alone":           {1, 1, 1, time.Second, false},
		"slow build":      {10, 50, 2, 20 * time.Second, false},
		"all builds fail": {40, 1, 7, 50 * ms, true},
	} {
		serverCase(t, name, func(t *testing.T, server *redlatchtest.Server) {
			groups, e := pods(server, c.pods), newEntry(c.takes)
			e.latency = ms
			server.Delay(30 * ms)
			build := e.build
			if c.fail {
				build = func(ctx context.Context) (int64, error) { return 0, errors.Join(sleep(ctx, c.takes), errBuild) }
			}
			failed := together(c.pods*c.callers, func(i int) error {
				_, err := groups[i%c.pods].Do(t.Context(), key, e.get, build)
				return err
			})
			require.Equal(t, c.fail, len(failed) > 0)
			require.LessOrEqual(t, int(e.gets.Load()), c.pods*(c.callers+c.further))
		})
	}
}

// Calls of one caller's get must not overlap either, because they can share variables.
func TestTroubleOfAnEarlyReadCostsNeitherThePlaceNorTheLimit(t *testing.T) {
	t.Parallel()
	const ignores = "ignores its context"
	for trouble, read := range map[string]func(context.Context, *group) error{
		"misses":         func(context.Context, *group) error { return nil },
		"fails":          func(context.Context, *group) error { return errBuild },
		"panics":         func(context.Context, *group) error { panic("a bug") },
		"exits":          func(context.Context, *group) error { runtime.Goexit(); return nil },
		"is slow":        func(context.Context, *group) error { time.Sleep(1200 * ms); return nil },
		"hangs":          func(ctx context.Context, _ *group) error { return sleep(ctx, time.Hour) },
		ignores:          func(context.Context, *group) error { time.Sleep(30 * time.Second); return nil },
		"takes the lock": func(ctx context.Context, g *group) error { return newEntry(0).invalidate(ctx, g) },
	} {
		for wait, want := range map[time.Duration]error{timeout: nil, 1500 * ms: redlatch.ErrNotAcquired} {
			serverCase(t, fmt.Sprint(trouble, " in a wait of ", wait), func(t *testing.T, server *redlatchtest.Server) {
				twoAhead(t, server, func() {})
				client, began := server.Client(), time.Now()
				g := newGroup(client, flight.WithWait(wait))
				var calls, running atomic.Int32
				_, err := g.Do(t.Context(), key, func(ctx context.Context) (int64, bool, error) {
					assert.True(t, running.Add(1) == 1 || trouble == ignores, "two calls of get overlap")
					defer running.Add(-1)
					if calls.Add(1) == 2 {
						assert.Nil(t, redlatch.HoldOf(ctx), "the second read must be early")
						return 0, false, read(ctx, g)
					}
					return 0, false, nil
				}, newEntry(0).build)
				require.ErrorIs(t, err, want)
				limit := min(wait, 2*time.Second) + time.Second // the read is awaited for a second
				require.WithinRange(t, time.Now(), began.Add(limit-1010*ms), began.Add(limit+10*ms))
				require.NoError(t, client.Drain(within(t, time.Second)))
			})
		}
	}
}

func TestWaitForAnEarlyReadDoesNotShortenTheBuildsTimeout(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		twoAhead(t, server, func() {})
		g, e := flight.NewGroup[int64](server.Client(), prefix, time.Second, flight.WithWait(timeout)), newEntry(900*ms)
		var calls atomic.Int32
		_, err := g.Do(t.Context(), key, func(context.Context) (int64, bool, error) {
			if calls.Add(1) == 2 {
				time.Sleep(1800 * ms)
			}
			return 0, false, nil
		}, e.build)
		require.NoError(t, err)
	})
}

// Reads go to two replicas of the cache in turn, and one lags. Callers keep joining.
func TestWaitKeepsItsLimitIfTheValueComesAndGoes(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		twoAhead(t, server, func() {})
		g, began := newGroup(server.Client(), flight.WithWait(1500*ms)), time.Now()
		fixture.After(t, 1100*ms, func() { _ = newEntry(0).read(t.Context(), g) })
		var calls atomic.Int32
		_, err := g.Do(t.Context(), key, func(ctx context.Context) (int64, bool, error) {
			if calls.Add(1) == 2 {
				return 1, true, sleep(ctx, 200*ms)
			}
			return 0, false, nil
		}, newEntry(0).build)
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		require.WithinDuration(t, began.Add(1500*ms), time.Now(), 100*ms)
		require.EqualValues(t, 4, calls.Load(), "the first read, two early reads, and the last")
	})
}

func TestWaitingPodsGetNoDraftThatTheBuildHasStored(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		groups, e := pods(server, 5), newEntry(20*time.Second)
		e.latency = ms
		require.Empty(t, together(len(groups), func(i int) error {
			value, err := groups[i].Do(t.Context(), key, e.get, func(ctx context.Context) (int64, error) {
				e.cached.Store(-1)
				return e.build(ctx)
			})
			assert.EqualValues(t, 1, value)
			return err
		}))
	})
}

func TestCallerThatJoinsDuringAnEarlyReadGetsNoValueFromBeforeItsInvalidation(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		g, e := newGroup(server.Client()), newEntry(0)
		e.latency = 500 * ms
		twoAhead(t, server, func() { e.cached.Store(1) })
		first := e.startRead(t, g)
		time.Sleep(1100 * ms)
		e.row.Store(2)
		e.cached.Store(0) // by the second pod, which has the lock now
		value, err := g.Do(t.Context(), key, newEntry(0).get, e.build)
		require.NoError(t, err)
		require.EqualValues(t, 2, value)
		require.NoError(t, first.Ends())
		e.requireBuilds(t, 1)
	})
}

func TestCallersThatKeepJoiningDoNotKeepAnEarlyReadFromEndingTheWait(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		g, e := newGroup(server.Client()), newEntry(0)
		e.latency = 100 * ms
		twoAhead(t, server, func() { e.cached.Store(1) })
		first := e.startRead(t, g)
		time.Sleep(900 * ms)
		require.Empty(t, together(50, func(i int) error {
			time.Sleep(time.Duration(i) * 20 * ms)
			_, err := g.Do(t.Context(), key, newEntry(0).get, newEntry(0).build) // its own read lags
			return err
		}))
		require.NoError(t, first.Ends())
		require.Less(t, first.Took, 1250*ms)
	})
}

// A slow read finds the value, which is gone when the flight has the lock.
func TestLateEarlyReadCancelsNoBuild(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		e := newEntry(10 * time.Second)
		twoAhead(t, server, func() { e.cached.Store(-1) })
		time.AfterFunc(1500*ms, func() { e.cached.Store(0) })
		value, err := newGroup(server.Client()).Do(t.Context(), key, func(context.Context) (int64, bool, error) {
			value := e.cached.Load()
			if value != 0 {
				time.Sleep(5 * time.Second)
			}
			return value, value != 0, nil
		}, e.build)
		require.NoError(t, err)
		require.EqualValues(t, 1, value)
	})
}
