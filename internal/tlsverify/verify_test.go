package tlsverify

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/stretchr/testify/require"
)

// test/open compares full handshakes with crypto/tls, on each way to a node.
func TestResumedSessionsCallBackAsInCryptoTLS(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for name, relax := range map[string]func(*tls.Config) *tls.Config{
			"crypto/tls": (*tls.Config).Clone,
			"alias":      func(c *tls.Config) *tls.Config { return ForDial(c, "127.0.0.2", []string{"example.com"}) },
			"any name":   func(c *tls.Config) *tls.Config { return ForDial(Clone(AnyName(c)), "127.0.0.2", nil) },
		} {
			var calls []string
			settings := relax(&tls.Config{
				MinVersion: tls.VersionTLS12, MaxVersion: version, RootCAs: roots, ClientSessionCache: tls.NewLRUClientSessionCache(1),
				VerifyPeerCertificate: func(_ [][]byte, chains [][]*x509.Certificate) error {
					calls = append(calls, fmt.Sprint("peer ", len(chains)))
					return nil
				},
				VerifyConnection: func(s tls.ConnectionState) error {
					calls = append(calls, fmt.Sprint("connection ", len(s.VerifiedChains), s.DidResume))
					return nil
				},
			})
			client := http.Client{Transport: &http.Transport{TLSClientConfig: settings, DisableKeepAlives: true}}
			for range 2 {
				response, err := client.Get(server.URL)
				require.NoError(t, err, name)
				require.NoError(t, response.Body.Close())
			}
			require.Equal(t, []string{"peer 1", "connection 1 false", "connection 1 true"}, calls, name)
		}
	}
}

func TestLoadedSettingsAreForgottenWhenUnused(t *testing.T) {
	key := weak.Make(CAOnly(new(tls.Config)))
	require.Eventually(t, func() bool {
		runtime.GC()
		_, known := loaded.Load(key)
		return !known
	}, time.Minute, time.Millisecond)
}
