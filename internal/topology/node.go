package topology

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/replication"
	"github.com/redlatch/redlatch/pubsub"
)

// Node is one server and the connections to it, which are made when they are needed first.
type Node struct {
	*conn.Server
	address      string
	as           askedAs
	Writes       *replication.Master
	membership   atomic.Pointer[membership] // of the follower's last answers, if it is a master
	knowsSharded atomic.Pointer[bool]       // its answer to probeSharded, until a scan takes that
	newHub       func(n *Node, sharded bool) *pubsub.Hub

	unseen time.Time // since when no server names it any more; zero: one does. Guarded by Topology.mu

	mu     sync.Mutex           // guards the rest
	hubs   map[bool]*pubsub.Hub // true for sharded channels; each is made when somebody waits
	closed bool
}

func (t *Topology) newNode(address string, as askedAs, dial conn.DialFunc) *Node {
	n := &Node{address: address, as: as, newHub: t.newHub, hubs: make(map[bool]*pubsub.Hub)}
	n.Server = conn.NewServer(t.cfg, conn.ServerOptions{
		Address: address, Sentinel: as == asSentinel, Dial: dial,
		Moved:      func() { t.replace(n) },
		Vanished:   func() { t.vanished(n) },
		SameMaster: func(a, b *conn.Conn) bool { return t.roleOn(n.Life(), a).SameMaster(t.roleOn(n.Life(), b)) },
	})
	n.Writes = replication.New(n.Server, around{t, n}, t.cfg, t.log)
	return n
}

// vanished looks for a master's successor before a request has failed. That would take all of its
// time where nobody refuses a connection, as at the address of a deleted pod.
func (t *Topology) vanished(n *Node) {
	if slices.Contains(t.Masters(), n) {
		t.RequestRefresh()
	}
}

// hub gives the node's subscriptions, of plain or of sharded channels; nil when the node was given
// up.
func (n *Node) hub(sharded bool) *pubsub.Hub {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hubs[sharded] == nil && !n.closed {
		n.hubs[sharded] = n.newHub(n, sharded)
	}
	return n.hubs[sharded]
}

// subscribed says whether the node sends this client the messages of a channel.
func (n *Node) subscribed(channel string, sharded bool) bool {
	n.mu.Lock()
	hub := n.hubs[sharded]
	n.mu.Unlock()
	return hub != nil && hub.Subscribed(channel)
}

// close ends the node's connections. An attempt to connect ends with it.
func (n *Node) close() {
	n.mu.Lock()
	n.closed = true // from now on hubs does not change
	n.mu.Unlock()
	for _, hub := range n.hubs { // before the connections end, which they would report as lost
		hub.Close()
	}
	n.Server.Close()
	n.Writes.Close()
}

// askedAs is what a server is asked as, which decides who logs in.
type askedAs int

const (
	asDataServer askedAs = iota
	asSentinel
)

// dial makes a connection to a server, see [conn.Dial].
func (t *Topology) dial(life context.Context, network, address, host string, as askedAs, alone bool) (*conn.Conn, error) {
	cfg := t.reload.Apply(t.cfg)
	to := conn.Target{Network: network, Address: address, Host: host, Sentinel: as == asSentinel, Alone: alone, TLS: cfg.TLS, Reload: t.reload}
	if to.Sentinel {
		to.TLS = cfg.SentinelTLS
	}
	to.TLS = t.acceptNames(to.TLS, address)
	link, err := conn.Dial(life, cfg, t.log, to)
	if err == nil {
		t.guardAgainstEmptyReplica(link)
	}
	return link, err
}

// guardAgainstEmptyReplica applies [conn.Conn.WithholdScripts] to a new connection. A cluster needs
// no guard, because its replicas answer MOVED. A client that has met only replicas was opened to
// read there, which must also work while their master is down.
func (t *Topology) guardAgainstEmptyReplica(link *conn.Conn) {
	switch {
	case !link.MetReplica():
		t.metMaster.Store(true)
	case t.metMaster.Load() && t.cfg.Servers.Mode() != config.ModeCluster:
		link.WithholdScripts(probeKey(t.mappedStem()))
	}
}
