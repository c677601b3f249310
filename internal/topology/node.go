package topology

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/pubsub"
)

// Node is one server and the connections to it, which are made when they are needed first.
type Node struct {
	address  string
	as       askedAs
	requests connector
	lone     connector   // for a request while there is no other
	loneBusy atomic.Bool // there is one on its connection
	far      atomic.Bool // the last one took so long that reading by itself gains nothing
	commits  *committer
	roster   atomic.Pointer[roster]    // of the follower's last answers, if it is a master
	silentAt atomic.Pointer[time.Time] // when it last did not say its role; nil: it has since
	newHub   func(n *Node, sharded bool) *pubsub.Hub
	moved    func() // called when the name of the address has led a new connection to another host
	roleOn   func(context.Context, *connection) serverRole

	// These two are for RuleOutFailover, which can't wait for the committer's question.

	takenOut atomic.Pointer[[]successor] // promoted replicas that nobody has named in time
	silence  atomic.Pointer[silence]     // the last question that no replica answered

	life context.Context // ends with close
	end  context.CancelFunc

	unseen time.Time // since when no server names it any more; zero: one does. Guarded by Topology.mu

	mu     sync.Mutex           // guards the rest
	hubs   map[bool]*pubsub.Hub // true for sharded channels; each is made when somebody waits
	closed bool
}

func (t *Topology) newNode(address string, as askedAs, dial dialFunc) *Node {
	n := &Node{address: address, as: as, newHub: t.newHub, roleOn: t.roleOn, hubs: make(map[bool]*pubsub.Hub)}
	n.moved = func() { t.replace(n) }
	n.life, n.end = context.WithCancel(context.Background()) // not with the topology: hubs take leave before it ends
	n.requests.init(n, dial, false, maxSilence(t.cfg))
	n.lone.init(n, dial, true, maxSilence(t.cfg))
	n.commits = newCommitter(t, n, dial)
	n.roster.Store(&roster{})
	n.lone.leader, n.commits.connector.leader = &n.requests, &n.requests
	return n
}

// sameMaster says whether two connections lead to one master. It is false if one does not say.
func (n *Node) sameMaster(a, b *connection) bool {
	one, other := n.roleOn(n.life, a), n.roleOn(n.life, b)
	return one.master && other.master && one.history != "" && one.history == other.history
}

// NotSentError says that a request never left, so that nothing ran: there was no connection, the
// server did not let it in or does not answer, or too many requests were open there.
type NotSentError struct {
	Address  string
	Sentinel bool // it was asked as a sentinel, which has a log-in of its own
	Err      error
}

func (e *NotSentError) Error() string {
	return fmt.Sprintf("nothing was sent to %s: %v", e.Address, e.Err)
}

// Unwrap is what the network or the server said.
func (e *NotSentError) Unwrap() error { return e.Err }

func (n *Node) notSent(err error) error { return &NotSentError{n.address, n.as == asSentinel, err} }

// conn gives the connection for requests, see [connector].
func (n *Node) conn(ctx context.Context) (*connection, error) { return n.requests.conn(ctx) }

// acquireLone gives a lone request the connection on which it reads its reply by itself, if there
// is one already. The caller must call releaseLone after the request.
//
// Nobody reads on that connection while there is no request, so it does not notice that the server
// has closed it. The shared one does. So a connection that is older than the shared one is not
// used.
func (n *Node) acquireLone(ctx context.Context, shared *connection) *connection {
	if shared.wire == nil || shared.open.Load() > 0 || n.far.Load() || !n.loneBusy.CompareAndSwap(false, true) {
		return nil
	}
	_, conn, _ := n.lone.begin(ctx)
	if conn != nil && conn.wire.born.Before(shared.wire.born) {
		conn.close()
		conn = nil
	}
	if conn == nil {
		n.loneBusy.Store(false)
	}
	return conn
}

// releaseLone gives the connection back. began is when the request began. A caller that leaves
// during a lone request ends the connection. A slow server makes that likely, and the microseconds
// that are saved do not matter there. So it gets no lone requests for a while.
func (n *Node) releaseLone(began time.Time) {
	if time.Since(began) > 10*time.Millisecond && !n.far.Swap(true) {
		time.AfterFunc(100*time.Millisecond, func() { n.far.Store(false) })
	}
	n.loneBusy.Store(false)
}

// Dedicate opens a connection of its own, for messages. The caller must close the client, and then
// call the function.
func (n *Node) Dedicate(ctx context.Context) (rueidis.DedicatedClient, func(), error) {
	conn, err := n.conn(ctx)
	if err != nil {
		return nil, nil, err
	}
	dedicated, release := conn.Client.Dedicate()
	if conn.wire != nil && conn.wire.refusedMore.Swap(false) {
		n.requests.tryAnotherHost(conn.host())
	}
	leave := conn.login.join(dedicated)
	return dedicated, func() { leave(); release() }, nil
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
	n.end()
	n.commits.close()
	n.lone.close()
	n.requests.close()
}

// errRetired: the server is no part of the topology any more.
var errRetired = errors.New("the server has left")

// EndOf gives the end of a context as an error that both names it and carries its cause.
func EndOf(ctx context.Context) error {
	err, cause := ctx.Err(), context.Cause(ctx)
	if cause == nil || errors.Is(cause, err) {
		return err
	}
	return fmt.Errorf("%w: %w", err, cause)
}
