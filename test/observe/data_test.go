package observe_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

const dataWarning = "data is stored under a lock's name"

// withLog replaces the first client of a new fixture by a client with a log.
func withLog(t *testing.T) (*fixture.Fixture, *fixture.LogBuffer) {
	t.Helper()
	r, log := fixture.New(t), new(fixture.LogBuffer)
	r.Client = fixture.Client(t, config.Config{Servers: config.Single(r.Relay.URL())}, nil, log.Option())
	return r, log
}

// storeData returns work that writes into the hash at the given key.
func storeData(r *fixture.Fixture, key string) func(context.Context) error {
	return func(context.Context) error {
		r.Server.Do(r, "HSET", key, "card", "s3cret")
		return nil
	}
}

func TestDataUnderTheNameOfALockIsLogged(t *testing.T) {
	t.Parallel()
	kinds := fixture.EveryKind()
	kinds["fair member"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return multilock.New(rlock.New(c, "a"), fairlock.New(c, name))
	}
	r, log := withLog(t)
	for i, kind := range []string{"plain", "fenced", "fair", "multi", "fair member"} {
		key := "order:" + strconv.Itoa(i)
		lock := kinds[kind](r.Client, key)
		r.Release(r.Take(lock), r.Take(rlock.New(r.Client, "b"), redlatch.WithNote("a note is no data")))
		require.NoError(t, redlatch.Do(t.Context(), lock, storeData(r, key)), kind)
		r.Until(func() bool { return log.Count("lock="+key+" ") > 0 }, kind)
		require.Equal(t, i+1, log.Count(dataWarning), kind)
		require.Equal(t, []string{"card", "s3cret"}, r.Server.Do(t, "HGETALL", key).Texts(), kind)
		require.Positive(t, r.Server.TTL(t, key), kind)
	}
	require.Contains(t, log.String(), "will expire")
	require.Contains(t, log.String(), "a different name")
	require.NotRegexp(t, "card|s3cret", log.String())
}

func TestDataIsLoggedByTheReleaseOfATicket(t *testing.T) {
	t.Parallel()
	r, log := withLog(t)
	ticket, err := r.Take(r.Lock()).Detach(t.Context(), time.Minute)
	require.NoError(t, err)
	r.Server.Do(t, "HSET", fixture.LockName, "status", "paid")
	require.NoError(t, r.Lock().Release(t.Context(), ticket))
	r.Until(func() bool { return log.Count(dataWarning) == 1 })
}

func TestReleaseBesideDataSurvivesABrokenConnection(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fault    redistest.Action
		warnings int
	}{
		"the resolver releases": {redistest.CutRequest(), 1},
		"the reply is lost":     {redistest.LoseReply(), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r, log := withLog(t)
				r.Relay.Next(fixture.RunsScript("release"), c.fault)
				require.NoError(t, redlatch.Do(t.Context(), r.Lock(), storeData(r, fixture.LockName)))
				time.Sleep(time.Second)
				require.Equal(t, c.warnings, log.Count(dataWarning))
				require.Equal(t, []string{"card"}, r.Server.Do(t, "HKEYS", fixture.LockName).Texts())
			})
		})
	}
}

func TestDataUnderEachNameDoesNotFloodTheLog(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r, log := withLog(t)
		for window := 1; window <= 3; window++ {
			for i := range 30 {
				key := "order:" + strconv.Itoa(100*window+i)
				require.NoError(t, redlatch.Do(t.Context(), rlock.New(r.Client, key), storeData(r, key)))
				time.Sleep(10 * time.Second)
			}
			require.Equal(t, 10*window, log.Count(dataWarning))
			time.Sleep(5 * time.Minute)
		}
	})
}
