package topology

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/replication"
)

// A balancer can offer several servers in turn. So a connection that reaches the wrong server is
// made again, up to dialTries times in all, after dialPause.
const (
	dialTries = 8
	dialPause = 10 * time.Millisecond
)

// ownHostLag is how much later than another master the node's own process may answer.
const ownHostLag = 100 * time.Millisecond

var (
	errOtherServer = errors.New("the address leads to a replica or a former master")
	errRival       = fmt.Errorf("%w, or to a second master", errOtherServer)
)

// connect is the node's [conn.DialFunc]. It returns only connections to the node's own process.
func (n *Node) connect(life context.Context, alone bool) (*conn.Conn, error) {
	for try := 1; ; try++ {
		d, why := dialled{}, forRequests
		if alone {
			d, why = n.dialHost(life, n.Host(), true), forSideWork
		} else if d = n.dialName(life); try == dialTries {
			why = asLastResort
		}
		switch {
		case d.err != nil && alone:
			n.HostFailed()
			return nil, d.err
		case d.err != nil:
			if n.followsAddress() {
				n.vanished()
			}
			return nil, d.err
		case n.as == asSentinel:
			return d.link, nil
		}
		err := n.admit(d.link.Client, d.identity, why)
		if err == nil {
			return d.link, nil
		}
		d.link.Close()
		if !errors.Is(err, errOtherServer) || try == dialTries || !conn.Sleep(life, dialPause) {
			return nil, err
		}
	}
}

// Dedicate opens a connection for messages to the node, or to the node that has replaced it. The
// caller must close the client, and then call the function.
func (n *Node) Dedicate(ctx context.Context) (rueidis.DedicatedClient, func(), error) {
	if _, err := n.topology.connAt(ctx, n); err != nil {
		return nil, nil, err
	}
	return n.latest().dedicate(ctx)
}

// latest is the node itself, or else the node that has its address now.
func (n *Node) latest() *Node {
	if n.isReplaced() {
		return n.topology.node(n.address, n.as)
	}
	return n
}

// dedicate is Dedicate for the node's own process only.
func (n *Node) dedicate(ctx context.Context) (rueidis.DedicatedClient, func(), error) {
	for try := 1; ; try++ {
		client, release, err := n.dedicateOnce(ctx)
		if !errors.Is(err, errOtherServer) || try == dialTries || !conn.Sleep(ctx, dialPause) {
			return client, release, err
		}
	}
}

func (n *Node) dedicateOnce(ctx context.Context) (rueidis.DedicatedClient, func(), error) {
	client, release, err := n.Server.Dedicate(ctx)
	if err != nil || !n.asksIdentity() {
		return client, release, err
	}
	met, err := n.identify(ctx, client)
	if met.Host = n.Host(); err == nil {
		err = n.admit(client, met, forSideWork)
	}
	if err != nil {
		client.Close()
		release()
		return nil, nil, n.Server.NotSent(err)
	}
	return client, release, nil
}

// connAt returns the connection for requests to a node's address, also if connecting replaces the
// node. It is for questions that concern the address, and no lock.
func (t *Topology) connAt(ctx context.Context, n *Node) (*conn.Conn, error) {
	n = n.latest()
	link, err := n.Server.Conn(ctx)
	if errors.Is(err, replication.ErrRerouted) {
		if now := t.node(n.address, n.as); now != n {
			return now.Server.Conn(ctx)
		}
	}
	return link, err
}

// dialled is a new connection with the identity of its server, or an error.
type dialled struct {
	link     *conn.Conn
	identity layout.Identity
	err      error
}

func (d dialled) close() {
	if d.err == nil {
		d.link.Close()
	}
}

// fit says how well a connection suits a node. The higher one is taken.
type fit uint8

const (
	noMaster fit = iota // or the predecessor
	otherMaster
	ownMaster // or any master, if the node's process has no id
)

func (d dialled) fit(known layout.Identity) fit {
	switch {
	case d.err != nil || d.identity.Replica || known.Succeeds(d.identity):
		return noMaster
	case known.RunID == "" || known.SameProcess(d.identity):
		return ownMaster
	default:
		return otherMaster
	}
}

// dialHost connects to one host of the node's address, or with "" to any, and asks who is there.
func (n *Node) dialHost(life context.Context, host string, alone bool) (d dialled) {
	t := n.topology
	cfg := t.reload.Apply(t.cfg)
	to := conn.Target{
		Network: t.cfg.Servers.Addresses()[0].Network, Address: n.address, Host: host, Messages: n,
		Sentinel: n.as == asSentinel, Alone: alone, TLS: cfg.TLS, Reload: t.reload,
	}
	if to.Sentinel {
		to.TLS = cfg.SentinelTLS
	}
	to.TLS = t.acceptNames(to.TLS, n.address)
	if d.link, d.err = conn.Dial(life, cfg, t.log, to); d.err != nil {
		return d
	}
	t.guardAgainstEmptyReplica(d.link)
	if t.cluster != nil {
		d.err = t.cluster.rejectForeign(life, d.link.Client, n.address)
	}
	if d.err == nil {
		d.identity, d.err = n.identify(life, d.link.Client)
	}
	if d.err != nil {
		d.link.Close()
		if n.redialsAfter(d.err) {
			return n.dialHost(life, host, alone)
		}
	}
	if d.identity.Host = d.link.Host(); d.identity.History == "" && d.link.MetReplica() { // INFO is hidden
		d.identity.Replica = true
	}
	return d
}

// dialName connects to where the node's address leads now. In Kubernetes, one name can stand for a
// master and its replicas. So of several hosts it takes the node's own process if that is a master,
// or else the first master. Without a master, it takes the first host that answers.
func (n *Node) dialName(life context.Context) dialled {
	if !n.followsAddress() {
		return n.dialHost(life, "", false)
	}
	hosts, known := n.hosts(life), n.Identity()
	results := make(chan dialled, len(hosts))
	for _, host := range hosts {
		go func() { results <- n.dialHost(life, host, false) }()
	}
	best, left := <-results, len(hosts)-1
	var enough <-chan time.Time
	for waits := true; waits && left > 0 && best.fit(known) < ownMaster; {
		if enough == nil && best.fit(known) == otherMaster {
			enough = time.After(ownHostLag)
		}
		select {
		case other := <-results:
			left--
			if best.err != nil || other.fit(known) > best.fit(known) {
				best, other = other, best
			}
			other.close()
		case <-enough:
			waits = false
		}
	}
	for range left { // a slow host keeps nobody waiting
		go func() { (<-results).close() }()
	}
	return best
}

// guardAgainstEmptyReplica applies [conn.Conn.WithholdScripts] to a new connection. A cluster needs
// no guard, because its replicas answer MOVED. A client that has met only replicas was opened to
// read there, which must also work while their master is down.
func (t *Topology) guardAgainstEmptyReplica(link *conn.Conn) {
	switch {
	case !link.MetReplica():
		t.metMaster.Store(true)
	case t.metMaster.Load() && t.cluster == nil:
		link.WithholdScripts(probeKey(t.mappedStem()))
	}
}
