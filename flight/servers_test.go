package flight_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/redlatchtest"
)

func twoPods(t *testing.T, cfg config.Config) []*group {
	t.Helper()
	return []*group{newGroup(fixture.Client(t, cfg, nil)), newGroup(fixture.Client(t, cfg, nil))}
}

func TestAnyKeyIsBuiltOnceOnACluster(t *testing.T) {
	test := func(t *testing.T) {
		groups := twoPods(t, config.Config{Servers: redistest.StartCluster(t, redistest.WithReplicas(0), redistest.Steady()).Servers()})
		for _, key := range []string{"", `search:{"q":"tea"}`, `search:{"q":{}}`, "search:{}", "}{", "{a}{b}", "GET /a?b=%7B%7D", "\xff\x00"} {
			e := newEntry(20 * ms)
			require.Empty(t, together(6, func(i int) error {
				_, err := groups[i%2].Do(t.Context(), key, e.get, e.build)
				return err
			}), key)
			e.requireBuilds(t, 1)
		}
	}
	t.Parallel()
	t.Run("in memory", func(t *testing.T) { t.Parallel(); virtual(t, test) })
	t.Run("real", func(t *testing.T) { t.Parallel(); test(t) })
}

func TestBuildKeepsItsLockThroughAFailover(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		servers := redistest.StartReplicated(t, 1)
		groups, e := twoPods(t, config.Config{Servers: config.Replicated(servers.Addresses()...)}), newEntry(lease+10*time.Second)
		fixture.After(t, time.Second, func() {
			servers.Master().Kill(t)
			servers.Promote(t, servers.Replicas()[0])
		})
		require.Empty(t, together(6, func(i int) error { return e.read(t.Context(), groups[i%2]) }))
		e.requireBuilds(t, 1)
	})
}

func TestBuildWaitsOutTheRestartDelay(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		started := time.Now()
		groups, e := twoPods(t, config.Config{Servers: config.Single(redistest.Start(t).URL()), RestartDelay: lease}), newEntry(0)
		require.Empty(t, together(6, func(i int) error { return e.read(t.Context(), groups[i%2]) }))
		require.WithinRange(t, time.Now(), started.Add(lease), started.Add(lease+3*time.Second))
		e.requireBuilds(t, 1)
	})
}

func TestNameMapperAppliesToBuildsAndToLocker(t *testing.T) {
	withServer(t, func(t *testing.T, server *redlatchtest.Server) {
		g, e := newGroup(server.Open(config.Config{NameMapper: func(name string) string { return fmt.Sprint("shop:", name) }})), newEntry(time.Second)
		first := e.startRead(t, g)
		time.Sleep(500 * ms)
		require.Equal(t, []string{"shop:" + prefix + key}, fixture.Locks(server.Keys()))
		require.NoError(t, e.invalidate(t.Context(), g))
		require.NoError(t, e.read(t.Context(), g))
		require.NoError(t, first.Ends())
	})
}
