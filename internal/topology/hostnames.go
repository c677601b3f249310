package topology

import (
	"context"
	"net"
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
