package topology

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
)

// lookupRetryDelay is the minimum time between two lookups of a host name that does not resolve.
const lookupRetryDelay = time.Minute

// hostNameBook records which host names of cluster nodes this client can resolve. Nodes in
// containers often announce names that resolve only inside the container network.
type hostNameBook struct {
	mu       sync.Mutex
	found    map[string]bool      // names that have resolved; never reset, so addresses stay stable
	lookedUp map[string]time.Time // when each name was last looked up
	nameOf   map[string]string    // maps ip:port to the host name, for nodes dialled by IP address
}

// reachableNames returns the host:port names to dial in place of the nodes' IP addresses. Normally
// these are the names that resolve.
//
// A NATMapper expects either names or IP addresses, so with a mapper the choice does not depend on
// DNS. The client then uses all names with TLS, because most certificates are issued for names, and
// no names without TLS.
func (c *clusterDiscovery) reachableNames(nodes []layout.ClusterNode) map[string]bool {
	t := c.topology
	names := make(map[string]bool)
	var all sync.WaitGroup
	for _, n := range nodes {
		if n.Name == "" {
			continue
		}
		if t.cfg.NATMapper != nil {
			names[n.Name] = t.cfg.TLS != nil
			continue
		}
		host, _, _ := net.SplitHostPort(n.Name)
		all.Go(func() { c.names.lookUp(t.life, host, t.cfg.Timeout) })
	}
	all.Wait()
	b := &c.names
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, n := range nodes {
		host, _, _ := net.SplitHostPort(n.Name)
		switch {
		case b.found[host]:
			names[n.Name] = true
		case host != "" && n.Redirect != "":
			if b.nameOf == nil {
				b.nameOf = make(map[string]string)
			}
			b.nameOf[n.Redirect] = host
		}
	}
	return names
}

// namesOf returns the host name of a node that is dialled by IP address, or nil if it has no name.
func (b *hostNameBook) namesOf(address string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if name := b.nameOf[address]; name != "" {
		return []string{name}
	}
	return nil
}

// lookUp resolves a host name and records whether that worked. It skips a name that has resolved
// before, or that has failed within lookupRetryDelay.
func (b *hostNameBook) lookUp(ctx context.Context, host string, timeout time.Duration) {
	b.mu.Lock()
	known := b.found[host] || time.Since(b.lookedUp[host]) < lookupRetryDelay
	b.mu.Unlock()
	if known {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	addresses, err := conn.LookUp(ctx, host)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.found == nil {
		b.found, b.lookedUp = make(map[string]bool), make(map[string]time.Time)
	}
	b.found[host], b.lookedUp[host] = err == nil && len(addresses) > 0, time.Now()
}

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
