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

// lookUpAgain is how long a host name that can't be found is not looked up again.
const lookUpAgain = time.Minute

// hostNameBook knows which of the names that a cluster's nodes have can be used. Nodes in
// containers often have names that only the others know.
type hostNameBook struct {
	mu     sync.Mutex
	found  map[string]bool      // stays true, so that a node is not dialled by turns
	asked  map[string]time.Time // when a name was looked up last
	nodeOf map[string]string    // the host names of nodes that are dialled by their IP addresses
}

// reachableNames returns the names, as host:port, by which nodes are dialled: those that can be
// looked up. With a mapper, which knows one of the two forms, these are all names with TLS, since
// certificates are mostly made out to names, and none without.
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
			if b.nodeOf == nil {
				b.nodeOf = make(map[string]string)
			}
			b.nodeOf[n.Redirect] = host
		}
	}
	return names
}

// of returns the host name of a node that is dialled by its IP address, if the node has a name.
func (b *hostNameBook) of(address string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if name := b.nodeOf[address]; name != "" {
		return []string{name}
	}
	return nil
}

// lookUp finds out whether a name can be used, unless that is known.
func (b *hostNameBook) lookUp(ctx context.Context, host string, timeout time.Duration) {
	b.mu.Lock()
	known := b.found[host] || time.Since(b.asked[host]) < lookUpAgain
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
		b.found, b.asked = make(map[string]bool), make(map[string]time.Time)
	}
	b.found[host], b.asked[host] = err == nil && len(addresses) > 0, time.Now()
}

// acceptNames lets a server that is dialled by its IP address show a certificate for a name: its
// own one, or that of a configured server. Certificates seldom have IP addresses.
func (t *Topology) acceptNames(c *tls.Config, address string) *tls.Config {
	ip, _, _ := net.SplitHostPort(address)
	if !conn.IsIP(ip) || c == nil || c.ServerName != "" || c.InsecureSkipVerify {
		return c
	}
	var names []string
	if t.cluster != nil {
		names = t.cluster.names.of(address)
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
	c.ServerName, c.InsecureSkipVerify = names[0], true // the check below takes the place of the usual one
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

// verify checks that a certificate is good for one of the names.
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
