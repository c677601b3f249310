package open_test

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestOpenGivesUpAfterTwoClosedConnections(t *testing.T) {
	t.Parallel()
	relay := redistest.NewRelay(t, redistest.Start(t))
	var attempts atomic.Int32
	relay.OnRequest(func(cmd []string) redistest.Action {
		if redistest.Sends("HELLO", "3")(cmd) {
			attempts.Add(1)
		}
		return redistest.CutRequest()
	})
	require.ErrorContains(t, fixture.OpenRefused(t, config.Config{Servers: config.Single(relay.URL())}), "closed")
	require.EqualValues(t, 2, attempts.Load())
}

func TestErrorOfCredentialsIsNoClosedConnection(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	cfg := config.Config{Servers: config.Single(redistest.Start(t).URL())}
	cfg.Credentials = func(context.Context, config.CredentialsContext) (config.Credentials, error) {
		calls.Add(1)
		return config.Credentials{}, fmt.Errorf("vault: %w", io.EOF)
	}
	require.ErrorContains(t, fixture.OpenRefused(t, cfg), "vault")
	require.EqualValues(t, 1, calls.Load())
}

func TestNodeOfAClusterIsRecognisedThoughItClosesAConnection(t *testing.T) {
	t.Parallel()
	for _, node := range redistest.StartCluster(t, redistest.WithReplicas(0)).Masters(t) {
		relay := redistest.NewRelay(t, node)
		relay.Next(redistest.SendsScript(), redistest.CutRequest())
		require.ErrorContains(t, fixture.OpenRefused(t, config.Config{Servers: config.Single(relay.URL())}), "config.Cluster")
	}
}
