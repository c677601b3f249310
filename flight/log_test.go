package flight_test

import (
	"context"
	"errors"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

const buildWarning = `level=WARN msg="a build failed" lock=lock:rebuild:prices error=`

func failsAfter(d time.Duration) func(context.Context) (int64, error) {
	return func(ctx context.Context) (int64, error) { return 0, errors.Join(sleep(ctx, d), errBuild) }
}

func TestOneWarningTellsWhatNoCallerLearns(t *testing.T) {
	t.Parallel()
	const leaves, stays, timedOut = 500 * ms, time.Hour, `"the group's timeout of 1m0s expired: context deadline exceeded`
	hangs := func(context.Context) (int64, error) { time.Sleep(timeout + 5*time.Second); return 0, errBuild }
	for name, c := range map[string]struct {
		build    func(context.Context) (int64, error)
		patience []time.Duration // of each caller
		warning  string
	}{
		"a failure, and all have left":  {failsAfter(5 * time.Second), []time.Duration{leaves, leaves}, `"the build has failed"`},
		"a failure that a caller gets":  {failsAfter(5 * time.Second), []time.Duration{leaves, stays}, ""},
		"a success, and all have left":  {newEntry(5 * time.Second).build, []time.Duration{leaves}, ""},
		"the timeout":                   {failsAfter(time.Hour), []time.Duration{stays}, timedOut},
		"the timeout, and all are gone": {failsAfter(time.Hour), []time.Duration{leaves}, timedOut},
		"a panic, and all have left":    {panics, []time.Duration{leaves}, `"panic: no rows`},
		"Goexit, and all have left":     {exits, []time.Duration{leaves}, `"redlatch: build \"lock:rebuild:prices\": the build called`},
		"a hang that ends in a failure": {hangs, []time.Duration{leaves}, `"the build did not stop when its context ended`},
	} {
		serverCase(t, name, func(t *testing.T, server *redlatchtest.Server) {
			var log fixture.LogBuffer
			g := newGroup(server.Client(log.Option()))
			together(len(c.patience), func(i int) error {
				_, err := g.Do(within(t, c.patience[i]), key, newEntry(0).get, c.build)
				return err
			})
			time.Sleep(2 * timeout)
			if c.warning == "" {
				require.Empty(t, log.String())
				return
			}
			require.Equal(t, 1, log.Count("\n"), "%s", &log)
			require.Equal(t, 1, log.Count(buildWarning+c.warning), "%s", &log)
		})
	}
}

func TestWaitThatFailsAfterItsCallersHaveLeftIsNoFailedBuild(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		var log fixture.LogBuffer
		redlatchtest.Hold(t, rlock.New(server.Java(), prefix+key))
		g := newGroup(server.Client(log.Option()), flight.WithWait(5*time.Second))
		require.ErrorIs(t, newEntry(0).read(within(t, time.Second), g), context.DeadlineExceeded)
		time.Sleep(10 * time.Second)
		require.Zero(t, g.Flights())
		require.Empty(t, log.String())
	})
}

func TestBuildUnderTheKeysLockIsLoggedOnlyIfTheGroupsTimeoutEndsIt(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		var log fixture.LogBuffer
		g := newGroup(server.Client(log.Option()))
		hold := fixture.Take(t, g.Locker(key))
		for warnings, patience := range []time.Duration{time.Second, time.Hour} {
			ctx, cancel := context.WithTimeout(hold.Context(), patience)
			require.ErrorIs(t, newEntry(2*time.Hour).read(ctx, g), context.DeadlineExceeded)
			cancel()
			time.Sleep(time.Second)
			require.Equal(t, warnings, log.Count(buildWarning), "%s", &log)
		}
		fixture.Release(t, hold)
	})
}

// Programs compare errors with ==, and net/http puts the cause of a context into its url.Error.
func TestTimeoutChangesNoErrorOfTheBuild(t *testing.T) {
	t.Parallel()
	for _, want := range []error{context.DeadlineExceeded, errBuild} {
		serverCase(t, want.Error(), func(t *testing.T, server *redlatchtest.Server) {
			_, err := newGroup(server.Client()).Do(t.Context(), key, newEntry(0).get, func(ctx context.Context) (int64, error) {
				<-ctx.Done()
				assert.True(t, (&url.Error{Err: context.Cause(ctx)}).Timeout(), "an HTTP client would report no timeout")
				return 0, want
			})
			require.True(t, err == want, "%v", err) //nolint:errorlint,testifylint // the identity is the promise
		})
	}
}
