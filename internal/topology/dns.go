package topology

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
)

// lookTwice is after how long a name that leads elsewhere is looked up again, so that one odd
// answer moves nobody.
const lookTwice = time.Second

// hostName is the host name in the node's address; empty for an IP address or a socket.
func (n *Node) hostName() string {
	host, _, err := net.SplitHostPort(n.address)
	if err != nil || n.topology.cfg.Servers.Addresses()[0].Network == "unix" || conn.IsIP(host) {
		return ""
	}
	return host
}

// Host is the IP address at which the node's process was last reached. Further connections go
// there, because the name may lead elsewhere by now.
func (n *Node) Host() string { return n.Identity().Host }

// HostFailed looks for another way to the node's process. A proxy that is being stopped keeps its
// connections, and refuses new ones.
func (n *Node) HostFailed() {
	if n.hostName() != "" {
		n.monitor.requestCheck()
	}
}

// hosts returns the hosts of the node's name if it has several. Otherwise it returns only "", which
// leaves the choice to the dialer. An IPv4 and an IPv6 address count as one host.
func (n *Node) hosts(ctx context.Context) []string {
	byFamily := make(map[bool][]string)
	if name := n.hostName(); name != "" && n.topology.cfg.Dialer == nil { // beyond a tunnel, the name can mean other hosts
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

// nameWatch tells from one answer to the next whether a name has left the server that it led to.
type nameWatch struct {
	known []netip.Addr // the connected host, or else what the name led to at first; empty: not known yet
	left  bool         // the last answer had none of them
}

// moved takes an answer, and is true at the second one in a row that has none of the known hosts.
func (w *nameWatch) moved(hosts []netip.Addr) bool {
	if len(hosts) == 0 { // the service of names is down, say
		return false
	}
	if len(w.known) == 0 {
		w.known = hosts
	}
	before := w.left
	w.left = !slices.ContainsFunc(hosts, func(a netip.Addr) bool { return slices.Contains(w.known, a) })
	return before && w.left
}

// watchName is the goroutine that looks up the host name of a configured address, and checks the
// address when the name has moved. The old server may go on, but new clients and Redisson's go to
// the new host, and a lock at the old server would not exclude them.
func (m *addressMonitor) watchName() {
	t, n := m.node.topology, m.node
	watch, warned := nameWatch{known: t.hostsOf(t.life, n.hostName())}, false
	for pause := t.cfg.DNSMonitoringInterval; conn.Sleep(t.life, pause); {
		pause = t.cfg.DNSMonitoringInterval
		hosts := t.hostsOf(t.life, n.hostName())
		n = t.node(n.address, n.as)
		if at, err := netip.ParseAddr(n.Host()); err == nil {
			watch.known = []netip.Addr{at} // the name's other hosts can be other servers, such as replicas
		}
		switch {
		case watch.moved(hosts):
			_, err := n.monitor.check(t.cfg.ConnectTimeout, forMovedName)
			if err == nil {
				watch = nameWatch{known: hosts}
			} else if !warned && n.isMaster() && t.life.Err() == nil {
				t.log.Warn("a server's name leads elsewhere now, where none answers as its successor; the old server stays in use",
					"server", n.address, "error", err)
			}
			warned = err != nil
		case watch.left:
			pause = min(pause, lookTwice)
		default:
			warned = false
		}
	}
}

// hostsOf looks a name up; none when it can't be found.
func (t *Topology) hostsOf(ctx context.Context, name string) []netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, t.cfg.ConnectTimeout)
	defer cancel()
	found, err := conn.LookUp(ctx, name)
	if err != nil {
		return nil
	}
	for i, a := range found {
		found[i] = a.Unmap()
	}
	return found
}
