package topology

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"

	"github.com/redlatch/redlatch/internal/conn"
)

// acceptNames returns the TLS configuration for an address. If the host is an IP address, the
// result also accepts a certificate for the node's host name or for a configured host name, because
// certificates rarely list IP addresses.
func (t *Topology) acceptNames(c *tls.Config, address string) *tls.Config {
	ip, _, _ := net.SplitHostPort(address)
	if !conn.IsIP(ip) || c == nil || c.ServerName != "" || c.InsecureSkipVerify {
		return c
	}
	var names []string
	if t.cluster != nil {
		names = t.cluster.names.namesOf(address)
	}
	for _, seed := range t.seeds() {
		host, _, _ := net.SplitHostPort(seed)
		if !conn.IsIP(host) && !slices.Contains(names, host) {
			names = append(names, host)
		}
	}
	if len(names) == 0 {
		return c
	}
	verifyAlso := c.VerifyConnection
	c = c.Clone()
	// VerifyConnection below replaces the standard verification.
	c.ServerName, c.InsecureSkipVerify = names[0], true
	c.VerifyConnection = func(state tls.ConnectionState) error {
		if err := verify(state, c.RootCAs, append([]string{ip}, names...)); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
		if verifyAlso != nil {
			return verifyAlso(state)
		}
		return nil
	}
	return c
}

// verify returns nil if the server's certificate is valid for at least one of the names.
func verify(state tls.ConnectionState, roots *x509.CertPool, names []string) (err error) {
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, certificate := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(certificate)
	}
	for _, options.DNSName = range names {
		if _, err = state.PeerCertificates[0].Verify(options); err == nil {
			return nil
		}
	}
	return err
}
