package flight_test

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// A request arrives every 50 ms, and each has time enough for a build. Only the first leaves early.
func TestBuildGoesOnWhenItsFirstCallerLeaves(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ takes, deadline time.Duration }{
		{200 * ms, time.Second}, {700 * ms, time.Second}, {2 * time.Second, 3 * time.Second}, {2600 * ms, 3 * time.Second},
	} {
		for _, n := range []int{1, 3} {
			serverCase(t, fmt.Sprint(n, " pods, ", c.takes, " of ", c.deadline), func(t *testing.T, server *redlatchtest.Server) {
				groups, e := pods(server, n), newEntry(c.takes)
				server.Delay(ms)
				first := fixture.Go(t, func() error { return e.read(within(t, c.takes*9/10), groups[0]) })
				require.Empty(t, together(80, func(i int) error {
					time.Sleep(time.Duration(i+1) * 50 * ms)
					return e.read(within(t, c.deadline), groups[i%n])
				}))
				require.ErrorIs(t, first.Ends(), context.DeadlineExceeded)
				require.Equal(t, c.takes*9/10, first.Took)
				e.requireBuilds(t, 1)
			})
		}
	}
}

func TestBuildHasTheValuesOfItsFirstCallerAndOutlivesAllCallers(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		type tenant struct{}
		g, e := newGroup(server.Client()), newEntry(5*time.Second)
		_, err := g.Do(context.WithValue(within(t, time.Second), tenant{}, "ann"), key, e.get, func(ctx context.Context) (int64, error) {
			assert.Equal(t, "ann", ctx.Value(tenant{}))
			return e.build(ctx)
		})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		time.Sleep(5 * time.Second)
		require.EqualValues(t, 1, e.cached.Load())
	})
}

func TestInvalidationByTheOwnerOfTheFirstCallerWaitsForTheBuild(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		client := server.Client()
		g, e, owner := newGroup(client), newEntry(5*time.Second), client.NewOwner()
		require.ErrorIs(t, e.read(redlatch.WithOwner(within(t, time.Second), owner), g), context.DeadlineExceeded)
		require.NoError(t, e.invalidate(redlatch.WithOwner(t.Context(), owner), g))
		time.Sleep(10 * time.Second)
		require.NoError(t, e.read(t.Context(), g))
	})
}

func TestBuildDoesNotEnterALockOfItsFirstCaller(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		client := server.Client()
		account := rlock.New(client, "lock:account")
		hold := fixture.Take(t, account)
		_, err := newGroup(client).Do(hold.Context(), key, newEntry(0).get, func(ctx context.Context) (int64, error) {
			return 1, redlatch.Run(ctx, account, func(context.Context) error { return nil }, redlatch.WithWait(0))
		})
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		fixture.Release(t, hold)
	})
}

func TestFailedBuildFailsOnlyTheCallersOfItsProcess(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		groups, e := pods(server, 3), newEntry(time.Second)
		failsTwice := func(ctx context.Context) (int64, error) {
			value, err := e.build(ctx)
			if e.builds.Load() <= 2 {
				e.cached.Store(0)
				return 0, errBuild
			}
			return value, err
		}
		failed := together(60, func(i int) error {
			_, err := groups[i%3].Do(t.Context(), key, e.get, failsTwice)
			return err
		})
		require.Len(t, failed, 40)
		for _, err := range failed {
			require.ErrorIs(t, err, errBuild)
		}
		e.requireBuilds(t, 3)
	})
}

func panics(context.Context) (int64, error) {
	time.Sleep(time.Second)
	panic("no rows")
}

// t.Fatal in a build, or a failed mock, calls runtime.Goexit.
func exits(context.Context) (int64, error) {
	time.Sleep(time.Second)
	runtime.Goexit()
	return 1, nil
}

func TestPanicOrGoexitIsAnErrorOfAllCallersAndFreesTheKey(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		build func(context.Context) (int64, error)
		text  string
		logs  int
	}{
		"panic":  {panics, `(?s)^redlatch: build "lock:rebuild:prices": panic: no rows\n.*flight_test\.panics`, 1},
		"Goexit": {exits, `^redlatch: build "lock:rebuild:prices": the build called runtime.Goexit$`, 0},
	} {
		serverCase(t, name, func(t *testing.T, server *redlatchtest.Server) {
			var log fixture.LogBuffer
			g, e := newGroup(server.Client(log.Option())), newEntry(0)
			failed := together(5, func(int) error {
				_, err := g.Do(within(t, 2*time.Second), key, e.get, c.build)
				return err
			})
			require.Len(t, failed, 5)
			for _, err := range failed {
				require.Regexp(t, c.text, err.Error())
				require.NotErrorIs(t, err, redlatch.ErrNotStarted)
			}
			require.NoError(t, e.read(within(t, time.Second), g))
			time.Sleep(time.Second)
			require.Equal(t, c.logs, log.Count(`level=WARN msg="a build failed" lock=lock:rebuild:prices error="panic: no rows`))
		})
	}
}

func TestTimeoutOfTheBuildBeginsAfterTheWait(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		redlatchtest.Hold(t, rlock.New(server.Java(), prefix+key), redlatch.WithLease(timeout/2))
		began, g := time.Now(), newGroup(server.Client())
		server.Delay(5 * ms) // so that the hold begins before the build does
		err := newEntry(time.Hour).read(t.Context(), g)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, redlatch.ErrNotStarted)
		require.WithinDuration(t, began.Add(timeout/2+timeout), time.Now(), 100*ms)
	})
}

func TestBuildThatIgnoresItsContextHoldsNeitherItsCallersNorTheKey(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		var log fixture.LogBuffer
		groups, e := []*group{newGroup(server.Client(log.Option())), newGroup(server.Client())}, newEntry(0)
		hang, wake := context.WithCancel(t.Context())
		defer wake()
		began := time.Now()
		_, err := groups[0].Do(within(t, time.Hour), key, e.get, func(context.Context) (int64, error) { <-hang.Done(); return 7, nil })
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, redlatch.ErrNotStarted)
		require.WithinDuration(t, began.Add(timeout+time.Second), time.Now(), 100*ms)
		for _, g := range groups {
			e.cached.Store(0)
			require.NoError(t, e.read(within(t, lease), g))
		}
		require.Equal(t, 1, log.Count(`level=WARN msg="a build failed" lock=lock:rebuild:prices error="the build did not stop`))

		e.cached.Store(0)
		e.takes = 2 * time.Second
		next := e.startRead(t, groups[0])
		time.Sleep(time.Second)
		wake()
		time.Sleep(ms)
		value, err := groups[0].Do(t.Context(), key, e.get, e.build)
		require.NoError(t, err)
		require.EqualValues(t, 1, value, "the late result belongs to no caller")
		require.NoError(t, next.Ends())
	})
}

func TestValueThatIsBuiltJustAfterTheTimeoutIsReturned(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		e := newEntry(1500 * ms)
		value, err := flight.NewGroup[int64](server.Client(), prefix, time.Second).Do(t.Context(), key, e.get,
			func(ctx context.Context) (int64, error) { return e.build(context.WithoutCancel(ctx)) })
		require.NoError(t, err)
		require.EqualValues(t, 1, value)
	})
}

// A refreshed token must reach its caller, because the old token may be void.
func TestBuiltValueIsReturnedAlthoughTheLockWasLost(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		time.AfterFunc(time.Second, func() { server.Lose() })
		e := newEntry(2 * time.Second)
		value, err := newGroup(server.Client()).Do(t.Context(), key, e.get, e.build)
		require.NoError(t, err)
		require.EqualValues(t, 1, value)
	})
}

func TestNextProcessBuildsWhenTheLeaseOfACrashedBuildEnds(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		victim, e := server.Client(), newEntry(5*time.Second)
		first := e.startRead(t, newGroup(victim))
		time.Sleep(time.Second)
		server.Down()
		require.NoError(t, victim.Close())
		server.Up()
		require.ErrorIs(t, first.Ends(), redlatch.ErrLost)
		require.NoError(t, e.read(within(t, lease+5*time.Second), newGroup(server.Client())))
		e.requireBuilds(t, 2)
	})
}

func TestShortOutageFailsNoCaller(t *testing.T) {
	t.Parallel()
	for how, outage := range map[string][2]func(*redlatchtest.Server){
		"down":   {(*redlatchtest.Server).Down, (*redlatchtest.Server).Up},
		"frozen": {(*redlatchtest.Server).Freeze, (*redlatchtest.Server).Thaw},
	} {
		for _, begins := range []time.Duration{0, time.Second} { // before or during the build
			for _, lasts := range []time.Duration{300 * ms, 600 * ms, 2 * time.Second} {
				serverCase(t, fmt.Sprint(how, " after ", begins, " for ", lasts), func(t *testing.T, server *redlatchtest.Server) {
					groups, e := pods(server, 3), newEntry(3*time.Second)
					time.AfterFunc(begins, func() { outage[0](server) })
					time.AfterFunc(begins+lasts, func() { outage[1](server) })
					time.Sleep(ms)
					require.Empty(t, together(60, func(i int) error { return e.read(t.Context(), groups[i%3]) }))
					e.requireBuilds(t, 1)
				})
			}
		}
	}
}

func TestMissWithoutRedisOrClientBuildsNothing(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		client, e := server.Client(), newEntry(0)
		server.Down()
		err := e.read(t.Context(), newGroup(client))
		require.ErrorIs(t, err, redlatch.ErrNotStarted)
		require.ErrorIs(t, err, redlatch.ErrUnavailable)
		server.Up()
		require.NoError(t, client.Close())
		err = e.read(t.Context(), newGroup(client))
		require.ErrorIs(t, err, redlatch.ErrNotStarted)
		require.ErrorIs(t, err, redlatch.ErrClosed)
		e.requireBuilds(t, 0)
	})
}

func TestDrainWaitsForABuildWhoseCallersHaveLeft(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		client, e := server.Client(), newEntry(5*time.Second)
		require.ErrorIs(t, e.read(within(t, time.Second), newGroup(client)), context.DeadlineExceeded)
		require.NoError(t, client.Drain(t.Context()))
		require.EqualValues(t, 1, e.cached.Load())
	})
}

func TestValueIsBuiltAlthoughItsCallerLeavesBeforeTheLockIsGranted(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		g, e := newGroup(server.Client()), newEntry(0)
		server.Delay(20 * ms)
		require.ErrorIs(t, e.read(within(t, 10*ms), g), context.DeadlineExceeded)
		time.Sleep(time.Second)
		require.EqualValues(t, 1, e.cached.Load())
	})
}
