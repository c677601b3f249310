package topology

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
)

func TestPriorityIsRememberedAcrossAFailover(t *testing.T) {
	const old, promoted, far = "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3" // never dialled
	top := bare(t, config.Config{Servers: config.Sentinel("m", "redis://127.0.0.1:4")})
	scan := func(master string, p layout.Peer) layout.Peer {
		servers, claims := map[string]string{"s": "127.0.0.1:4"}, []layout.Claim{{Master: master, InForce: true}}
		top.discovery.(*sentinelDiscovery).setMemberships(&layout.Evidence{Servers: servers, Claims: claims},
			[]layout.View{{By: "s", Servers: servers, Claims: claims, Replicas: map[string][]layout.Peer{master: {p}}}})
		n := top.node(master, asDataServer)
		top.layout.Store(single(n))
		return top.membershipOf(n).Peers[0]
	}
	unreported := layout.Peer{Announced: far, Unreported: true, Down: true}
	scan(old, layout.Peer{Announced: far, NeverPromoted: true})
	require.True(t, scan(old, unreported).NeverPromoted, "at the same master")
	require.True(t, scan(promoted, unreported).NeverPromoted, "after a failover")
}
