package open_test

import (
	"testing"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// An address beside a connection of the caller's would be without effect: WithRedis says that
// Servers must be unset or External.
func TestAddressBesideABorrowedConnectionIsRefused(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	borrowed, err := rueidis.NewClient(server.ClientOption())
	require.NoError(t, err)
	t.Cleanup(borrowed.Close)
	cfg := config.Config{Servers: config.Single("redis://elsewhere.example.org")}
	require.ErrorContains(t, fixture.OpenRefused(t, cfg, redlatch.WithRedis(borrowed)), "Servers")
}

// What is amiss is that there is no connection, and not what a server answers.
func TestExternalServersNeedAConnection(t *testing.T) {
	t.Parallel()
	require.ErrorContains(t, fixture.OpenRefused(t, config.Config{Servers: config.External()}), "WithRedis")
}

func TestBorrowedConnectionOpensAtAServerWithAFullDisk(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	borrowed := server.Client(t)
	mend := server.FailToSave(t)
	client := fixture.Client(t, config.Config{}, nil, redlatch.WithRedis(borrowed))
	mend()
	require.NoError(t, client.Ping(t.Context()))
}

func TestBorrowedConnectionWarnsOfADemandForReplicas(t *testing.T) {
	t.Parallel()
	borrowed := redistest.Start(t).Client(t)
	for warnings, setting := range []config.SyncedSlaves{config.SyncedSlavesAny, config.SyncedSlavesAtLeast(1)} {
		logs := &fixture.LogBuffer{}
		client := fixture.Client(t, config.Config{CheckLockSyncedSlaves: setting}, nil, redlatch.WithRedis(borrowed), logs.Option())
		require.NoError(t, client.Close())
		require.Equal(t, warnings, logs.Count("SyncedSlavesAtLeast has no effect"))
	}
}
