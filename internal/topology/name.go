package topology

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/reply"
)

// lookTwice is after how long a name that leads elsewhere is looked up again, so that one odd
// answer moves nobody.
const lookTwice = time.Second

// hostName is the name behind which the server with the fixed address stands; empty for a number or
// a socket.
func (t *Topology) hostName() string {
	at := t.cfg.Servers.Addresses()[0]
	host, _, err := net.SplitHostPort(at.Addr)
	if err != nil || at.Network == "unix" || conn.IsIP(host) {
		return ""
	}
	return host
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

// watchName is a goroutine that looks up the name of the server with the fixed address. When the
// name has moved, and a server answers at the new place, that one replaces the old one, which may
// go on: Redisson's clients go there as well (dnsMonitoringInterval, Redisson 4.7.0), and a client
// that stayed would hold locks that exclude nobody any more.
func (t *Topology) watchName(name string) {
	server, watch, warned := t.Master(""), nameWatch{known: t.hostsOf(t.life, name)}, false
	for pause := t.cfg.DNSMonitoringInterval; conn.Sleep(t.life, pause); {
		pause = t.cfg.DNSMonitoringInterval
		hosts := t.hostsOf(t.life, name)
		if now := t.Master(""); now != server { // connected to anew meanwhile
			server, watch = now, nameWatch{known: hosts}
		}
		if at, err := netip.ParseAddr(server.Host()); err == nil {
			watch.known = []netip.Addr{at} // its other hosts can be other servers, such as replicas
		}
		if !watch.moved(hosts) {
			if watch.left {
				pause = min(pause, lookTwice)
			} else {
				warned = false
			}
			continue
		}
		newMaster, err := t.reach(server.address)
		if err != nil {
			if !warned && t.life.Err() == nil {
				t.log.Warn("a server's name leads elsewhere now, where none answers; the old one is used on", "server", server.address, "error", err)
			}
			warned = true
			continue
		}
		select {
		case t.moved <- move{server, newMaster}:
			server, watch = newMaster, nameWatch{known: hosts}
		case <-t.life.Done():
			newMaster.close()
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

// reach connects to an address anew, and fails where no server answers that lets this client in.
func (t *Topology) reach(address string) (*Node, error) {
	n := t.dialled(address, asDataServer)
	ctx, cancel := context.WithTimeout(t.life, t.cfg.ConnectTimeout)
	defer cancel()
	if _, err := t.command(ctx, n, "PING"); err != nil && !reply.Of(err).CommandRefused() {
		n.close()
		return nil, err
	}
	return n, nil
}
