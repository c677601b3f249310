package topology

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/reply"
)

// These values of Topology.flushSupport say whether the servers announce flushes. The first
// question comes among the probes of Open, because a proxy may close the connection at it, and no
// lock shares a connection yet.
const (
	flushesUnknown     int32 = iota
	flushesAnnounced         // a master has agreed, so each new connection to a master asks
	flushesUnannounced       // the first question has failed, and no master has agreed
)

// flushWatch is what a node knows about its requests for announcements.
type flushWatch struct {
	askedOn atomic.Pointer[conn.Conn] // the connection of the latest request
	optionalCommand
}

// WatchFlushes asks the node's server to announce flushes on the current shared connection, unless
// that connection has asked already or the servers can't do that. It never blocks.
func (n *Node) WatchFlushes() {
	if link := n.Server.Current(); link != nil && n.topology.flushSupport.Load() != flushesUnannounced {
		n.askForFlushes(link)
	}
}

// startWatchingFlushes is the first WatchFlushes, which waits for the reply. The request outlasts
// ctx, because a slow master must announce flushes too.
func (t *Topology) startWatchingFlushes(ctx context.Context, n *Node, link *conn.Conn) {
	if !t.locks {
		return
	}
	select {
	case <-n.askForFlushes(link):
	case <-ctx.Done():
	}
}

// askForFlushes sends the request in the background, and returns a channel that is closed when the
// request has ended. After a passing error such as BUSY, a probe leads to the next request.
func (n *Node) askForFlushes(link *conn.Conn) <-chan struct{} {
	asking, finish := context.WithCancel(n.Server.Life())
	if n.flushes.givenUp() || n.flushes.askedOn.Swap(link) == link {
		finish()
		return asking.Done()
	}
	n.spawn(func() {
		err := link.WatchFlushes(asking)
		if !reply.Of(err).Temporary() {
			n.noteFlushSupport(err)
			finish()
			return
		}
		n.flushes.askedOn.CompareAndSwap(link, nil)
		finish()
		if conn.Sleep(n.Server.Life(), time.Second) {
			n.Server.RequestProbe()
		}
	})
	return asking.Done()
}

func (n *Node) noteFlushSupport(err error) {
	switch t := n.topology; {
	case err == nil:
		n.flushes.noteSuccess()
		t.flushSupport.Store(flushesAnnounced)
	case n.Server.Life().Err() == nil:
		n.flushes.noteFailure()
		t.flushSupport.CompareAndSwap(flushesUnknown, flushesUnannounced)
		t.log.Debug("the server does not announce flushes", "server", n.address, "error", err)
	}
}

// ProbeFlushes returns nil if the server agrees to announce flushes to this user, and otherwise the
// reason why it does not. A proxy may close the connection, which fails other requests in flight.
func (t *Topology) ProbeFlushes(ctx context.Context, n *Node) error {
	link, err := t.connAt(ctx, n)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.Timeout)
	defer cancel()
	return link.WatchFlushes(ctx)
}
