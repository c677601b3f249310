package topology

import (
	"crypto/tls"
	"net"
	"slices"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/tlsverify"
)

// acceptNames returns the TLS configuration for an address. If the host is an IP address, the
// result also accepts a certificate for the node's host name or for a configured host name, because
// certificates rarely list IP addresses.
func (t *Topology) acceptNames(c *tls.Config, address string) *tls.Config {
	host, _, _ := net.SplitHostPort(address)
	var aliases []string
	if c != nil && conn.IsIP(host) {
		aliases = t.aliasesOf(address)
	}
	return tlsverify.ForDial(c, host, aliases)
}

// aliasesOf returns the host name of the node at an IP address, and the configured host names.
func (t *Topology) aliasesOf(address string) (names []string) {
	if t.cluster != nil {
		names = t.cluster.names.namesOf(address)
	}
	for _, seed := range t.seeds() {
		host, _, _ := net.SplitHostPort(seed)
		if !conn.IsIP(host) && !slices.Contains(names, host) {
			names = append(names, host)
		}
	}
	return names
}
