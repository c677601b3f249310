package failover_test

import (
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// handshakeCount counts the handshakes at servers that share a certificate, but not their sessions.
type handshakeCount struct {
	full, resumed atomic.Int32
}

func (h *handshakeCount) serve(relay *redistest.Relay, certificate *tls.Certificate) {
	relay.ServeTLSWith(&tls.Config{
		MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{*certificate},
		VerifyConnection: func(state tls.ConnectionState) error {
			if state.DidResume {
				h.resumed.Add(1)
			} else {
				h.full.Add(1)
			}
			return nil
		},
	})
}

// requireResumption cuts the connections three times. No reconnect may need a full handshake.
func (h *handshakeCount) requireResumption(r *fixture.Fixture, relays ...*redistest.Relay) {
	r.Helper()
	full := h.full.Load()
	for range 3 {
		resumed := h.resumed.Load()
		for _, relay := range relays {
			relay.Cut()
		}
		time.Sleep(time.Second)
		require.NoError(r, r.Client.Ping(r.Context()))
		r.Release(r.Take(r.Lock()))
		time.Sleep(time.Second) // crypto/tls drops the session of a handshake that the next cut ends
		require.Equal(r, full, h.full.Load(), "full handshakes")
		require.Greater(r, h.resumed.Load(), resumed)
	}
}

func withSessionCache(certificate *tls.Certificate) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12, RootCAs: redistest.Roots(certificate), ClientSessionCache: tls.NewLRUClientSessionCache(0),
	}
}

const clusterName = "cluster.redlatch.test"

// namedCluster returns a cluster on the virtual clock, whose nodes announce IP addresses, and have
// a certificate only for the name of its seed.
func namedCluster(t *testing.T, h *handshakeCount, certificate *tls.Certificate) (config.Servers, []*redistest.Relay) {
	t.Helper()
	var relays []*redistest.Relay
	for _, n := range redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithRelays()).Nodes() {
		h.serve(n.Relay(), certificate)
		relays = append(relays, n.Relay())
	}
	_, port, err := net.SplitHostPort(relays[0].Addr())
	require.NoError(t, err)
	seed := net.JoinHostPort(clusterName, port)
	redistest.Alias(seed, relays[0].Addr())
	return config.Cluster("rediss://" + seed), relays
}

func TestSessionCache_ServesEachNodeOfAClusterWithOneName(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*tls.Config){
		"SeedName":   func(*tls.Config) {},
		"ServerName": func(c *tls.Config) { c.ServerName = clusterName },
		"TLS12":      func(c *tls.Config) { c.MaxVersion = tls.VersionTLS12 },
	} {
		virtually(t, name, func(t *testing.T) {
			var handshakes handshakeCount
			certificate := redistest.Issue(t, nil, clusterName, time.Hour)
			servers, relays := namedCluster(t, &handshakes, certificate)
			settings := withSessionCache(certificate)
			change(settings)
			cache, serverName := settings.ClientSessionCache, settings.ServerName
			cfg := config.Config{Servers: servers, TLS: settings}
			r := &fixture.Fixture{T: t, Client: fixture.Client(t, cfg, nil)}
			time.Sleep(time.Second)
			handshakes.requireResumption(r, relays...)

			full := handshakes.full.Load()
			require.NoError(t, fixture.Client(t, cfg, nil).Ping(t.Context()))
			require.Equal(t, full, handshakes.full.Load(), "a later client with the same cache")
			require.Same(t, cache, settings.ClientSessionCache)
			require.Equal(t, serverName, settings.ServerName)
		})
	}
}

// The second client shares the cache, and trusts the seed's certificate, but not that of the nodes.
func TestSessionCache_LetsNoUntrustedNodeIn(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		var handshakes handshakeCount
		ofNodes, ofSeed := redistest.Issue(t, nil, clusterName, time.Hour), redistest.Issue(t, nil, clusterName, time.Hour)
		servers, relays := namedCluster(t, &handshakes, ofNodes)
		handshakes.serve(relays[0], ofSeed)
		settings := withSessionCache(ofSeed)
		trusting := settings.Clone()
		trusting.RootCAs = redistest.Roots(ofNodes, ofSeed)
		require.NoError(t, fixture.Client(t, config.Config{Servers: servers, TLS: trusting}, nil).Ping(t.Context()))
		wary := fixture.Client(t, config.Config{Servers: servers, TLS: settings}, nil)
		require.ErrorContains(t, wary.Ping(t.Context()), "unknown authority")
	})
}
