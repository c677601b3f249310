package open_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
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

func TestCallExplainsAClosedConnectionAsOpenDoes(t *testing.T) {
	t.Parallel()
	const explanation = "closed without an answer"
	replicated := func(address string) config.Servers { return config.Replicated(address) }
	for _, describe := range []func(string) config.Servers{config.Single, config.Primary, replicated} {
		fixture.Virtual(t, func(t *testing.T) {
			balancer := redistest.NewRelay(t, redistest.Start(t))
			cfg := config.Config{Servers: describe(balancer.URL())}
			lock := rlock.New(fixture.Client(t, cfg, nil), "job")
			balancer.OnRequest(func([]string) redistest.Action { return redistest.CutRequest() })
			balancer.Cut()

			_, lockErr := lock.Lock(t.Context())
			require.ErrorIs(t, lockErr, redlatch.ErrUnavailable)
			_, readErr := lock.IsLocked(t.Context())
			for _, err := range []error{lockErr, readErr, fixture.OpenRefused(t, cfg)} {
				require.Equal(t, 1, strings.Count(fmt.Sprint(err), explanation), "%v: %v", cfg.Servers, err)
			}
		})
	}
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
