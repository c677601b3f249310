package topology

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
)

// secondLookupDelay is the delay before a second DNS lookup verifies that a host name has moved. A
// single wrong DNS reply must not make the client switch servers.
const secondLookupDelay = time.Second

// hostName returns the host name in the node's address, or "" for an IP address or a Unix socket.
func (n *Node) hostName() string {
	host, _, err := net.SplitHostPort(n.address)
	if err != nil || n.topology.cfg.Servers.Addresses()[0].Network == "unix" || conn.IsIP(host) {
		return ""
	}
	return host
}

// Host returns the IP address at which the node's process was last reached. Additional connections
// dial this IP address, because the host name may now resolve to another server.
func (n *Node) Host() string { return n.Identity().Host }

// HostFailed is called when a dial to [Node.Host] has failed. It requests an address check, which
// may find another host that leads to the same process. For example, a proxy that is shutting down
// keeps its open connections but refuses new connections.
func (n *Node) HostFailed() {
	if n.hostName() != "" {
		n.monitor.requestCheck()
	}
}

// hosts returns the IP addresses of the node's host name, if there are several. Otherwise it
// returns one empty string, which lets the dialer choose. One IPv4 and one IPv6 address together
// count as a single host.
func (n *Node) hosts(ctx context.Context) []string {
	byFamily := make(map[bool][]string)
	// A custom Dialer, such as a tunnel, may resolve the name differently.
	if name := n.hostName(); name != "" && n.topology.cfg.Dialer == nil {
		for _, a := range n.topology.hostsOf(ctx, name) {
			byFamily[a.Is4()] = append(byFamily[a.Is4()], a.String())
		}
	}
	for _, v4 := range []bool{true, false} {
		if len(byFamily[v4]) > 1 {
			return byFamily[v4]
		}
	}
	return []string{""}
}

// nameWatch compares successive DNS lookups, to detect that a host name has moved to other hosts.
type nameWatch struct {
	known []netip.Addr // the connected host, or else the first lookup result; may be empty
	left  bool         // the last lookup returned none of the known hosts
}

// moved records the result of a lookup. It reports whether this lookup and the previous lookup both
// returned none of the known hosts.
func (w *nameWatch) moved(hosts []netip.Addr) bool {
	if len(hosts) == 0 { // the lookup failed, for example because DNS is down
		return false
	}
	if len(w.known) == 0 {
		w.known = hosts
	}
	before := w.left
	w.left = !slices.ContainsFunc(hosts, func(a netip.Addr) bool { return slices.Contains(w.known, a) })
	return before && w.left
}

// watchName regularly resolves the host name of a configured address, and checks the address when
// the name has moved. The old server may still work, but new clients and Redisson clients connect
// to the new host. A lock on the old server would not exclude them.
func (m *addressMonitor) watchName() {
	t, n := m.node.topology, m.node
	watch, warned := nameWatch{known: t.hostsOf(t.life, n.hostName())}, false
	for pause := t.cfg.DNSMonitoringInterval; conn.Sleep(t.life, pause); {
		pause = t.cfg.DNSMonitoringInterval
		hosts := t.hostsOf(t.life, n.hostName())
		n = t.node(n.address, n.kind)
		if at, err := netip.ParseAddr(n.Host()); err == nil {
			watch.known = []netip.Addr{at} // the name's other hosts can be other servers, such as replicas
		}
		switch {
		case watch.moved(hosts):
			err := n.monitor.checkWithin(t.cfg.ConnectTimeout, forMovedName)
			if err == nil {
				watch = nameWatch{known: hosts}
			} else if !warned && n.isMaster() && t.life.Err() == nil {
				t.log.Warn("a hostname resolves to a new address, but no replacement responds there; still using the old server",
					"server", n.address, "error", err)
			}
			warned = err != nil
		case watch.left:
			pause = min(pause, secondLookupDelay)
		default:
			warned = false
		}
	}
}

// hostsOf resolves a host name. It returns nil if the lookup fails.
func (t *Topology) hostsOf(ctx context.Context, name string) []netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, t.cfg.ConnectTimeout)
	defer cancel()
	found, err := conn.LookUpHost(ctx, name)
	if err != nil {
		return nil
	}
	for i, a := range found {
		found[i] = a.Unmap()
	}
	return found
}
