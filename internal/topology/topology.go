package topology

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/replication"
)

// Topology is the servers behind a client. It is safe for concurrent use.
type Topology struct {
	cfg     config.Config
	reload  conn.Reload
	log     *slog.Logger
	changed func(moved func(key string) bool)
	listens func(server string, lost error, after time.Duration)

	discovery discovery         // nil if one configured address leads to the master
	cluster   *clusterDiscovery // the same as discovery in a cluster, and otherwise nil
	refresher *refresher
	poller    *replication.Poller
	pubSub    *pubSubSupport

	proxied        bool         // one address, and slots behind it; set before the first request
	literal        atomic.Bool  // see Literal
	metMaster      atomic.Bool  // see guardAgainstEmptyReplica
	metReplication atomic.Bool  // see MayFailOver
	closedAtINFO   atomic.Int32 // see redialsAfter

	routing    sync.Mutex                 // orders the changes of layout; it is taken before mu
	layout     atomic.Pointer[routes]     // the one in force
	membership atomic.Pointer[membership] // for nodes that have none of their own

	life context.Context
	end  context.CancelFunc
	work sync.WaitGroup // the goroutines that Close waits for

	mu    sync.Mutex // guards nodes
	nodes map[nodeKey]*Node
}

// nodeKey names a node. A sentinel and a data server at one address are two nodes.
type nodeKey struct {
	address string
	as      askedAs
}

// Options are what Open needs besides the config.
type Options struct {
	Log   *slog.Logger
	Redis rueidis.Client // nil: connect as the config says
	// Changed is called by the refresher when some slots have got another master; moved says of a
	// key whether it is one of theirs. It may be nil.
	Changed func(moved func(key string) bool)
	// Listening is called when the connection for a server's messages is lost although somebody
	// waits for one, with the reason, and when there is one again, with the time that it took. It
	// must not block, and may be nil.
	Listening func(server string, lost error, after time.Duration)
	// Reload is called for each new connection. It may be nil.
	Reload conn.Reload
}

// Open connects and finds out where the masters are. When that fails, the error is what the servers
// or the network said. ctx governs the opening only. cfg has its defaults filled in.
func Open(ctx context.Context, cfg config.Config, o Options) (*Topology, error) {
	t := newTopology(cfg, o)
	if err := t.open(ctx, o.Redis); err != nil {
		t.Close()
		return nil, err
	}
	t.followAddresses()
	return t, nil
}

// newTopology returns a topology that has no nodes and runs no goroutines yet.
func newTopology(cfg config.Config, o Options) *Topology {
	t := &Topology{
		cfg: cfg, reload: o.Reload, log: o.Log, changed: o.Changed, listens: o.Listening,
		nodes: make(map[nodeKey]*Node),
	}
	if t.changed == nil {
		t.changed = func(func(string) bool) {}
	}
	if t.listens == nil {
		t.listens = func(string, error, time.Duration) {}
	}
	t.life, t.end = context.WithCancel(context.Background())
	t.poller = replication.NewPoller(cfg, t.askVoter)
	t.layout.Store(&routes{})
	t.refresher = &refresher{topology: t, requested: make(chan struct{}, 1)}
	t.pubSub = &pubSubSupport{topology: t, shards: make(map[*Node]bool)}
	if o.Redis != nil {
		return t
	}
	switch cfg.Servers.Mode() {
	case config.ModeCluster:
		t.cluster = &clusterDiscovery{topology: t}
		t.discovery = t.cluster
	case config.ModeSentinel:
		t.discovery = &sentinelDiscovery{topology: t}
	case config.ModeReplicated:
		t.discovery = &replicatedDiscovery{topology: t}
	default:
	}
	return t
}

// followAddresses starts the goroutines that notice a move of the configured addresses.
func (t *Topology) followAddresses() {
	if master := t.Master(""); master == nil || !master.followsAddress() {
		return
	}
	for _, n := range t.nodesAt(t.seeds(), asDataServer) {
		if !n.followsAddress() || t.cfg.DNSMonitoringInterval <= 0 {
			continue
		}
		if n.hostName() != "" {
			t.work.Go(n.monitor.watchName)
		}
		if t.cfg.Servers.Mode() != config.ModeSingle {
			t.work.Go(n.monitor.checkRegularly)
		}
	}
	if t.Replicates() {
		t.work.Go(t.surveyReplicas)
	}
}

func (t *Topology) open(ctx context.Context, given rueidis.Client) error {
	if given != nil {
		return t.borrow(ctx, given)
	}
	if t.discovery == nil {
		n := t.node(t.cfg.Servers.Addresses()[0].Addr, asDataServer)
		t.layout.Store(single(n))
		t.membership.Store(t.configuredMembership(layout.Role{Address: n.address}, nil))
		return t.probeSlots(ctx, n)
	}
	began := time.Now()
	if err := t.discovery.open(ctx); err != nil {
		return err
	}
	if time.Since(began) > t.cfg.ScanInterval { // a master that was slow to reach may have been replaced
		_, _ = t.refresher.refresh(ctx) // there is a layout, and the refresher reports what goes on failing
	}
	t.work.Go(t.refresher.run)
	return nil
}

// borrow makes a topology of a connection that the caller brings along.
func (t *Topology) borrow(ctx context.Context, client rueidis.Client) error {
	if client.Mode() == rueidis.ClientModeCluster {
		return errors.New("the rueidis client is that of a cluster; give its addresses by config.Cluster instead, so that slots can be followed")
	}
	n := t.newNode("the given client", asDataServer, func(context.Context, bool) (*conn.Conn, error) { return conn.Borrowed(client), nil })
	t.nodes[nodeKey{n.address, asDataServer}] = n
	t.layout.Store(single(n))
	return t.probeSlots(ctx, n)
}

// node finds or makes the node of an address.
func (t *Topology) node(address string, as askedAs) *Node {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := nodeKey{address, as}
	n := t.nodes[key]
	if n == nil {
		n = t.newNode(address, as, nil)
		t.nodes[key] = n
		if t.life.Err() != nil { // after Close nobody would close it
			n.close()
		}
	}
	return n
}

// Clustered says whether keys are spread over slots, so that the keys of one request must share
// one.
func (t *Topology) Clustered() bool { return t.proxied || t.layout.Load().slots != nil }

// Literal says whether a server reads scripts before they run, as managed clusters do. Then each
// key must be a literal, and a script can have the keys of a single lock only.
func (t *Topology) Literal() bool { return t.literal.Load() }

// MayRouteByFirstKey says whether the address can be that of a proxy which shares keys out among
// servers, and sends a script to the server of its first key. There the script does not see the
// keys of other locks. No probe can rule that out: the proxy can route by prefixes, or get more
// servers.
func (t *Topology) MayRouteByFirstKey() bool {
	return t.cfg.Servers.Mode() != config.ModeSentinel && !t.Clustered()
}

// MayFailOver reports whether another master can take over. Behind a single address that is assumed
// only after the client has seen replication there.
func (t *Topology) MayFailOver() bool {
	return t.discovery != nil || t.metReplication.Load() || t.Master("").Writes.HadReplicas()
}

// Replicates says whether there can be replicas that an acquisition should wait for
// (wire-protocol.md §12).
func (t *Topology) Replicates() bool {
	mode := t.cfg.Servers.Mode()
	return mode != config.ModeSingle && mode != config.ModeExternal && t.cfg.CheckLockSyncedSlaves != config.SyncedSlavesOff
}

// Master gives the node that serves a key, as far as is known; nil when nobody does.
func (t *Topology) Master(key string) *Node {
	l := t.layout.Load()
	return l.master(l.slot(key))
}

// MasterOf is Master for a slot; where there are none, any number does.
func (t *Topology) MasterOf(slot uint16) *Node { return t.layout.Load().master(slot) }

// Masters gives all nodes that serve something.
func (t *Topology) Masters() []*Node { return t.layout.Load().masters }

// Close ends all connections, and the refresher. What is on its way fails.
func (t *Topology) Close() {
	t.routing.Lock() // succeed must not start a goroutine during Wait
	t.end()
	t.routing.Unlock()
	t.work.Wait()
	t.mu.Lock()
	nodes := slices.Collect(maps.Values(t.nodes))
	t.mu.Unlock()
	closeAll(nodes)
	t.poller.Close()
}

// closeAll closes nodes side by side: one that is frozen can take a while.
func closeAll(nodes []*Node) {
	var all sync.WaitGroup
	for _, n := range nodes {
		all.Go(n.close)
	}
	all.Wait()
}

// Addresses are those of all masters.
func (t *Topology) Addresses() []string {
	var list []string
	for _, n := range t.Masters() {
		list = append(list, n.address)
	}
	return list
}
