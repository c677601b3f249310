package flight_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

func TestKeyIsEscapedOnlyWithoutRawKeys(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		client, java := server.Client(), server.Java()
		raw, escaping := newGroup(client, flight.WithRawKeys(), flight.WithWait(0)), newGroup(client, flight.WithWait(0))
		for key, escaped := range map[string]string{
			"user:42": "user%3A42", "a b": "a+b", "ann@example.com": "ann%40example.com",
			"商品1": "%E5%95%86%E5%93%811", "{a}b": "%7Ba%7Db", "a%3Ab": "a%253Ab",
		} {
			for name, groups := range map[string]struct{ waits, builds *group }{key: {raw, escaping}, escaped: {escaping, raw}} {
				require.Equal(t, prefix+name, groups.waits.Locker(key).Name())
				hold, e := fixture.Take(t, rlock.New(java, prefix+name)), newEntry(0)
				_, err := groups.waits.Do(t.Context(), key, e.get, e.build)
				require.ErrorIs(t, err, redlatch.ErrNotAcquired, name)
				_, err = groups.builds.Do(t.Context(), key, e.get, e.build)
				require.NoError(t, err, name)
				fixture.Release(t, hold)
			}
		}
	})
}

func TestRawKeyWithoutAHashTagFailsOnAClusterAtAMiss(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		servers := redistest.StartCluster(t, redistest.WithReplicas(0), redistest.Steady()).Servers()
		g, e := newGroup(fixture.Client(t, config.Config{Servers: servers}, nil), flight.WithRawKeys()), newEntry(0)
		_, err := g.Do(t.Context(), "a{b", e.get, e.build)
		require.ErrorIs(t, err, redlatch.ErrBadName)
		require.ErrorIs(t, err, redlatch.ErrNotStarted)
		_, err = g.Do(t.Context(), "{a}b", e.get, e.build)
		require.NoError(t, err)
		_, err = g.Do(t.Context(), "a{b", e.get, e.build)
		require.NoError(t, err, "a hit needs no lock")
		e.requireBuilds(t, 1)
	})
}
