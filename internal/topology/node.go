package topology

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/replication"
	"github.com/redlatch/redlatch/internal/window"
	"github.com/redlatch/redlatch/pubsub"
)

// Node is one server process and the connections to it, which are made when they are needed first.
// When its address leads to another process, a new Node takes its place.
type Node struct {
	Server       *conn.Server
	topology     *Topology
	address      string
	as           askedAs
	Writes       *replication.Master
	Window       *window.Window // for new grants
	multiLocks   multiLockSupport
	colocation   colocation
	loadSupport  loadSupport
	membership   atomic.Pointer[membership] // of the refresher's last answers, if it is a master
	knowsSharded atomic.Pointer[bool]       // its answer to probeSharded, until a scan takes that
	monitor      *addressMonitor
	warnedYoung  sync.Once      // see checkAge
	replaced     chan struct{}  // closed when another node has taken the address
	work         sync.WaitGroup // of its goroutines

	// formerReplicas are the replicas of the last master, for a node that was made for a replica.
	// formerHistory is the history that they had then.
	formerReplicas []layout.Replica
	formerHistory  string

	unseen time.Time // since when no server names it any more; zero: one does. Guarded by Topology.mu

	mu      sync.Mutex           // guards the rest
	hubs    map[bool]*pubsub.Hub // true for sharded channels; each is made when somebody waits
	closed  bool
	process process
	// messagesLost has, for each of the hubs, when it has reported the loss of its connection.
	messagesLost map[bool]time.Time
}

// newNode makes no connection yet. dial is nil, except for a connection that the caller brings.
func (t *Topology) newNode(address string, as askedAs, dial conn.DialFunc) *Node {
	n := &Node{
		topology: t, address: address, as: as, hubs: make(map[bool]*pubsub.Hub),
		replaced: make(chan struct{}), messagesLost: make(map[bool]time.Time),
	}
	if dial == nil {
		dial = n.connect
	}
	n.Server = conn.NewServer(t.cfg, conn.ServerOptions{Address: address, Sentinel: as == asSentinel, Dial: dial, Vanished: n.vanished})
	n.monitor = &addressMonitor{node: n, requested: make(chan struct{}, 1)}
	n.Window = window.New(t.cfg.LoadShedding == config.ShedWhenSlow)
	n.Writes = replication.New(n.Server, deployment{t, n}, t.poller, t.cfg, t.log)
	return n
}

// Address returns the host and port, or the socket, at which the node is dialled.
func (n *Node) Address() string { return n.address }

// vanished looks for a master's successor before a request has failed. That would take all of its
// time where nobody refuses a connection, as at the address of a deleted pod.
func (n *Node) vanished() {
	if n.isMaster() && n.topology.MayFailOver() {
		n.recheckMaster()
	}
}

// isMaster reports whether the layout sends requests to the node.
func (n *Node) isMaster() bool { return slices.Contains(n.topology.Masters(), n) }

// spawn runs work in a goroutine that close waits for. After close, it does nothing.
func (n *Node) spawn(work func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.closed {
		n.work.Go(work)
	}
}

// hub gives the node's subscriptions, of plain or of sharded channels; nil when the node was given
// up.
func (n *Node) hub(sharded bool) *pubsub.Hub {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hubs[sharded] == nil && !n.closed {
		n.hubs[sharded] = n.topology.newHub(n, sharded)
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
	n.work.Wait()
}

// askedAs is what a server is asked as, which decides who logs in.
type askedAs int

const (
	asDataServer askedAs = iota
	asSentinel
)
