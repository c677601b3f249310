package topology

import (
	"context"
	"testing"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestRealServerTellsTheTimeOfItsScripts(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	top := bare(t, config.Config{Servers: config.Single(server.URL())})
	borrowed := top.adopt("borrowed", func(context.Context) (rueidis.Client, error) { return rueidis.NewClient(server.ClientOption()) })
	for _, n := range []*Node{top.node(server.Addr(), asDataServer), borrowed} {
		top.layout.Store(single(n))
		share := func(command ...string) float64 {
			first, known := n.ReadLoad(t.Context())
			require.True(t, known)
			server.Do(t, command...)
			second, _ := n.ReadLoad(t.Context())
			share, known := second.ShareSince(first)
			require.True(t, known)
			return share
		}
		require.Zero(t, share("KEYS", "*"))
		require.Positive(t, share("EVAL", "for i = 1, 1e6 do end return 0", "0"))
		require.Zero(t, n.loadSupport.skipTimeUntil)
	}
}
