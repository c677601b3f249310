package topology

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/reply"
)

// These values of Topology.flushSupport say whether the servers announce flushes. The client first
// asks for announcements during Open, before any lock uses the connection, because a proxy may
// close the connection at that request. The client stops asking if the request fails during Open,
// or later fails twice in a row on one master.
const (
	flushesUnknown     int32 = iota
	flushesAnnounced         // a master has agreed, so the client asks on each new connection to a master
	flushesUnannounced       // the first request has failed, and no master has agreed
)

// flushWatch records a node's requests for announcements of flushes.
type flushWatch struct {
	askedOn   atomic.Pointer[conn.Conn] // the connection of the latest request
	agreedOn  atomic.Pointer[conn.Conn] // the connection of the latest request that has succeeded
	postponed atomic.Bool               // a passing error has delayed the announcements
	optionalCommand
}

// WatchFlushes asks the node's server to announce flushes on the current shared connection, unless
// the client has asked on that connection already, or the servers can't announce flushes. It never
// blocks.
func (n *Node) WatchFlushes() {
	if link := n.Server.SharedConnIfUsable(); link != nil && n.topology.flushSupport.Load() != flushesUnannounced {
		n.requestFlushNotices(link)
	}
}

// AnnouncesFlushes reports whether the node's server has agreed to announce flushes on the current
// shared connection.
func (n *Node) AnnouncesFlushes() bool {
	link := n.Server.SharedConnIfUsable()
	return link != nil && n.flushes.agreedOn.Load() == link
}

// startWatchingFlushes sends the first request for announcements of flushes, and waits for the
// reply. The request outlasts ctx, because a slow master must announce flushes too.
func (t *Topology) startWatchingFlushes(ctx context.Context, n *Node, link *conn.Conn) {
	if !t.takesLocks {
		return
	}
	select {
	case <-n.requestFlushNotices(link):
	case <-ctx.Done():
	}
}

// requestFlushNotices asks the server in the background to announce flushes, and returns a channel
// that is closed when the request has ended. After a passing error such as BUSY, a probe leads to
// the next request.
func (n *Node) requestFlushNotices(link *conn.Conn) <-chan struct{} {
	asking, finish := context.WithCancel(n.Server.LifetimeCtx())
	if n.flushes.givenUp() || n.flushes.askedOn.Swap(link) == link {
		finish()
		return asking.Done()
	}
	n.goUntilClose(func() {
		err := link.WatchFlushes(asking)
		if !reply.FromError(err).IsKnownTemporary() {
			n.noteFlushSupport(link, err)
			finish()
			return
		}
		n.flushes.postponed.Store(true)
		n.flushes.askedOn.CompareAndSwap(link, nil)
		finish()
		if conn.Sleep(n.Server.LifetimeCtx(), time.Second) {
			n.Server.RequestProbe()
		}
	})
	return asking.Done()
}

func (n *Node) noteFlushSupport(link *conn.Conn, err error) {
	switch t := n.topology; {
	case err == nil:
		n.flushes.noteSuccess()
		n.flushes.agreedOn.Store(link)
		t.flushSupport.Store(flushesAnnounced)
		if n.flushes.postponed.Swap(false) { // nobody has announced a flush during the delay
			n.Server.NotePossibleFlush()
		}
	case n.Server.LifetimeCtx().Err() == nil:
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
