package flight_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

func TestMissingValueIsBuiltOnceForAllProcesses(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ takes, latency time.Duration }{
		"at once":             {},
		"quick":               {takes: time.Second},
		"waiters read slowly": {takes: 9 * time.Second, latency: 100 * ms},
		"longer than a lease": {takes: lease + 20*time.Second},
	} {
		serverCase(t, name, func(t *testing.T, server *redlatchtest.Server) {
			var log fixture.LogBuffer
			groups := []*group{newGroup(server.Client(log.Option())), newGroup(server.Client(log.Option())), newGroup(server.Client(log.Option()))}
			e := newEntry(c.takes)
			e.latency = c.latency
			began := time.Now()
			require.Empty(t, together(60, func(i int) error { return e.read(t.Context(), groups[i%3]) }))
			require.Less(t, time.Since(began), c.takes+time.Second, "the callers of a process must share one turn")
			e.requireBuilds(t, 1)
			require.Empty(t, fixture.Locks(server.Keys()))
			require.Empty(t, log.String())
		})
	}
}

func TestKeysAreBuiltSideBySide(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		g, began := newGroup(server.Client()), time.Now()
		require.Empty(t, together(5, func(i int) error {
			e := newEntry(time.Second)
			e.row.Store(int64(i + 1))
			value, err := g.Do(t.Context(), strconv.Itoa(i), e.get, e.build)
			assert.EqualValues(t, i+1, value)
			return err
		}))
		require.Less(t, time.Since(began), 2*time.Second)
	})
}

func TestHitSendsNothing(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		g, e := newGroup(client), newEntry(0)
		require.NoError(t, e.read(t.Context(), g))
		time.Sleep(time.Second)
		server.ResetStats(t)
		require.Empty(t, together(100, func(int) error { return e.read(t.Context(), g) }))
		time.Sleep(time.Second)
		sent := server.CommandStats(t)
		maps.DeleteFunc(sent, func(command string, _ int64) bool { return command == "ping" || command == "info" }) // as any idle client
		require.Empty(t, sent)

		server.Kill(t)
		require.NoError(t, e.read(t.Context(), g))
		require.NoError(t, client.Close())
		require.NoError(t, e.read(t.Context(), g))
	})
}

func TestNilIsAValue(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		value, err := flight.NewGroup[io.Reader](server.Client(), prefix, timeout).Do(t.Context(), key,
			func(context.Context) (io.Reader, bool, error) { return nil, false, nil },
			func(context.Context) (io.Reader, error) { return nil, nil })
		require.NoError(t, err)
		require.Nil(t, value)
	})
}

func TestInvalidArgumentIsAnErrorAtOnce(t *testing.T) {
	type call struct {
		ctx     context.Context
		client  *redlatch.Client
		name    string
		timeout time.Duration
		option  flight.Option
		get     func(context.Context) (int64, bool, error)
		build   func(context.Context) (int64, error)
	}
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		client, e := server.Client(), newEntry(0)
		e.cached.Store(1) // a hit must not hide the mistake until the first miss
		for mistake, c := range map[string]struct {
			spoil func(*call)
			words string
		}{
			"nil context":      {func(c *call) { c.ctx = nil }, "needs a context"},
			"nil client":       {func(c *call) { c.client = nil }, "needs a client"},
			"nil get":          {func(c *call) { c.get = nil }, "two functions"},
			"nil build":        {func(c *call) { c.build = nil }, "two functions"},
			"nil option":       {func(c *call) { c.option = nil }, "option is nil"},
			"no timeout":       {func(c *call) { c.timeout = 0 }, "the timeout is 0s"},
			"negative timeout": {func(c *call) { c.timeout = -time.Second }, "the timeout is -1s"},
			"bare timeout":     {func(c *call) { c.timeout = 30 }, "the timeout is 30ns; it must be at least 1ms"},
			"bare wait":        {func(c *call) { c.option = flight.WithWait(5000) }, "WithWait: 5µs is less than 1ms"},
			"negative wait":    {func(c *call) { c.option = flight.WithWait(-1) }, "WithWait: -1ns is negative"},
			"empty name":       {func(c *call) { c.name = "" }, "the name is empty"},
			"name too long":    {func(c *call) { c.name = strings.Repeat("n", config.MaxNameLength+1) }, "bytes"},
		} {
			began := time.Now()
			a := call{t.Context(), client, key, timeout, flight.WithWait(0), e.get, e.build}
			c.spoil(&a)
			value, err := flight.NewGroup[int64](a.client, "", a.timeout, a.option).Do(a.ctx, a.name, a.get, a.build)
			require.ErrorContains(t, err, c.words, mistake)
			require.ErrorIs(t, err, redlatch.ErrNotStarted, mistake)
			require.Zero(t, value, mistake)
			require.Zero(t, time.Since(began), mistake)
			if a.name != key {
				require.ErrorIs(t, err, redlatch.ErrBadName, mistake)
			}
		}
	})
}

func TestShortestAndLongestTimesAreValid(t *testing.T) {
	t.Parallel()
	for _, d := range []time.Duration{ms, math.MaxInt64} {
		serverCase(t, d.String(), func(t *testing.T, server *redlatchtest.Server) {
			client := server.Client()
			for _, g := range []*group{flight.NewGroup[int64](client, prefix, d), newGroup(client, flight.WithWait(d))} {
				e := newEntry(0)
				require.NoError(t, e.read(t.Context(), g))
				e.requireBuilds(t, 1)
			}
			slow := newEntry(2 * lease)
			if err := slow.read(t.Context(), flight.NewGroup[int64](client, prefix, d)); d == ms {
				require.ErrorIs(t, err, context.DeadlineExceeded)
			} else {
				require.NoError(t, err)
			}
		})
	}
}

func TestCallerWhoseContextIsDoneGetsAHitButStartsNoBuild(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		g, e := newGroup(server.Client()), newEntry(0)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, e.read(ctx, g), context.Canceled)
		time.Sleep(time.Second)
		e.requireBuilds(t, 0)
		e.cached.Store(1)
		require.NoError(t, e.read(ctx, g))
	})
}

// ErrNotStarted of the user's own lock must not say that nothing has run.
func TestErrorOfGetOrBuildReachesTheCaller(t *testing.T) {
	t.Parallel()
	failure := fmt.Errorf("%w: %w", errBuild, redlatch.ErrNotStarted)
	for fails, call := range map[string]int{"get": 1, "get under the lock": 2, "build": 3} {
		serverCase(t, fails, func(t *testing.T, server *redlatchtest.Server) {
			calls := 0
			step := func() error {
				calls++
				if calls == call {
					return failure
				}
				return nil
			}
			_, err := newGroup(server.Client()).Do(t.Context(), key,
				func(context.Context) (int64, bool, error) { return 0, false, step() },
				func(context.Context) (int64, error) { return 0, step() })
			require.ErrorIs(t, err, errBuild)
			require.NotErrorIs(t, err, redlatch.ErrNotStarted)
			require.Equal(t, call, calls)
			require.Empty(t, fixture.Locks(server.Keys()))
		})
	}
}

func TestWaitForAnotherProcessEndsAtItsLimit(t *testing.T) {
	t.Parallel()
	for wait, opts := range map[time.Duration][]flight.Option{
		0: {flight.WithWait(0)}, time.Second: {flight.WithWait(time.Second)}, timeout: nil, 2 * timeout: {flight.WithWait(2 * timeout)},
	} {
		serverCase(t, wait.String(), func(t *testing.T, server *redlatchtest.Server) {
			redlatchtest.Hold(t, rlock.New(server.Java(), prefix+key))
			g, e, began := newGroup(server.Client(), opts...), newEntry(0), time.Now()
			failed := together(5, func(int) error { return e.read(t.Context(), g) })
			require.WithinDuration(t, began.Add(wait), time.Now(), 100*ms)
			require.Len(t, failed, 5, "all callers get the error, so it is no sign to build")
			for _, err := range failed {
				require.ErrorIs(t, err, redlatch.ErrNotStarted)
				require.ErrorIs(t, err, redlatch.ErrNotAcquired)
				require.NotErrorIs(t, err, redlatch.ErrUnavailable)
			}
			e.requireBuilds(t, 0)
		})
	}
}

func TestCallerThatDoesNotWaitStillWaitsForItsOwnProcess(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		g, e := newGroup(server.Client(), flight.WithWait(0)), newEntry(10*time.Second)
		first := e.startRead(t, g)
		time.Sleep(time.Second)
		require.NoError(t, e.read(t.Context(), g))
		require.NoError(t, first.Ends())
		e.requireBuilds(t, 1)
	})
}

// If the pods took the lock one by one to read, the wait of some would end in that line.
func TestPodsWhoseWaitEndsAfterTheBuildGetTheValue(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		groups, e := pods(server, 30, flight.WithWait(5*time.Second)), newEntry(3*time.Second)
		e.latency = 100 * ms
		server.Delay(ms)
		require.Empty(t, together(len(groups), func(i int) error { return e.read(t.Context(), groups[i]) }))
		e.requireBuilds(t, 1)
	})
}

func TestNoOldValueSurvivesAnInvalidationDuringABuild(t *testing.T) {
	t.Parallel()
	for by, n := range map[string]int{"the same process": 1, "another process": 2} {
		serverCase(t, by, func(t *testing.T, server *redlatchtest.Server) {
			groups, e := pods(server, n), newEntry(time.Second)
			server.Delay(20 * ms)
			first := e.startRead(t, groups[0])
			time.Sleep(500 * ms)
			require.NoError(t, e.invalidate(t.Context(), groups[n-1]))
			require.NoError(t, e.read(t.Context(), groups[0]))
			require.NoError(t, first.Ends())
			e.requireBuilds(t, 2)
		})
	}
}

func TestCallAfterAnInvalidationJoinsNoBuildWhoseReleaseIsSlow(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		f := fixture.New(t)
		g, e := newGroup(f.Client), newEntry(time.Second)
		first := e.startRead(t, g)
		time.Sleep(500 * ms)
		late := make(chan struct{})
		f.Within(f.Relay.Next(redistest.SendsScript(key), redistest.HoldReply(late)).Answered())
		require.NoError(t, e.invalidate(t.Context(), newGroup(f.Other)))
		first.Waits()
		time.AfterFunc(ms, func() { close(late) })
		require.NoError(t, e.read(t.Context(), g))
		require.NoError(t, first.Ends())
	})
}

// A flight of another caller waits for the same lock, so joining that flight would stall the key.
func TestDoUnderTheKeysLockBuildsAtOnce(t *testing.T) {
	t.Parallel()
	for _, waiters := range []int{0, 1} {
		serverCase(t, fmt.Sprint(waiters, " waiters"), func(t *testing.T, server *redlatchtest.Server) {
			g, e := newGroup(server.Client()), newEntry(0)
			hold := fixture.Take(t, g.Locker(key))
			others := fixture.Go(t, func() error {
				assert.Empty(t, together(waiters, func(int) error { return e.read(t.Context(), g) }))
				return nil
			})
			time.Sleep(time.Second)
			began := time.Now()
			require.NoError(t, e.read(hold.Context(), g))
			require.Zero(t, time.Since(began))
			fixture.Release(t, hold)
			require.NoError(t, others.Ends())
			e.requireBuilds(t, 1)
		})
	}
}

func TestBuildUnderTheKeysLockHasTheTimeoutAndItsPanicIsAnError(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		g, e := newGroup(server.Client()), newEntry(time.Hour)
		hold := fixture.Take(t, g.Locker(key))
		began := time.Now()
		require.ErrorIs(t, e.read(hold.Context(), g), context.DeadlineExceeded)
		require.Equal(t, timeout, time.Since(began))
		_, err := g.Do(hold.Context(), key, e.get, panics)
		require.ErrorContains(t, err, "panic: no rows")
		fixture.Release(t, hold)
	})
}

// An invalidation refills the entry in the background, and the row changes again meanwhile.
func TestBuildThatOutlastsItsCallersHoldKeepsTheLock(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		g, e := newGroup(server.Client()), newEntry(2*time.Second)
		hold := fixture.Take(t, g.Locker(key))
		refill := fixture.Go(t, func() error { return e.read(context.WithoutCancel(hold.Context()), g) })
		time.Sleep(time.Second)
		fixture.Release(t, hold)
		require.NoError(t, e.invalidate(t.Context(), g))
		require.NoError(t, refill.Ends())
		_, found, _ := e.get(t.Context())
		require.False(t, found, "the old value has outlived the invalidation")
	})
}

func TestDoUnderTheLockOfAnotherKeyWaitsForItsOwn(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		g, e := newGroup(server.Client(), flight.WithWait(0)), newEntry(0)
		redlatchtest.Hold(t, rlock.New(server.Java(), prefix+key))
		hold := fixture.Take(t, g.Locker("other"))
		require.ErrorIs(t, e.read(hold.Context(), g), redlatch.ErrNotAcquired)
		fixture.Release(t, hold)
	})
}

// Earlier releases lock these names, so the upgrade step tells users to escape their keys.
func TestEscapedKeySharesTheBuildOfAnEarlierRelease(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		const name = "lock:rebuild:search%3A%7B%22q%22%3A%22green+tea%22%7D"
		e := newEntry(time.Second)
		pasted := fixture.Go(t, func() error {
			return redlatch.Run(t.Context(), rlock.New(server.Client(), name), func(ctx context.Context) error {
				_, err := e.build(ctx)
				return err
			})
		})
		time.Sleep(500 * ms)
		value, err := newGroup(server.Client()).Do(t.Context(), url.QueryEscape(`search:{"q":"green tea"}`), e.get, e.build)
		require.NoError(t, err)
		require.EqualValues(t, 1, value)
		require.NoError(t, pasted.Ends())
		e.requireBuilds(t, 1)
	})
}
