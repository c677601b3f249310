package conn

import (
	"context"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/chans"
	"github.com/redlatch/redlatch/internal/reply"
)

// ProbeRequests returns a channel that signals when the server needs a [Server.Probe]. It signals
// when the shared connection ends or is replaced, and after RequestProbe. Only one goroutine may
// read the channel.
func (s *Server) ProbeRequests() <-chan struct{} { return s.probeRequests }

// RequestProbe asks the reader of ProbeRequests to send the server a PING. It never blocks. Pending
// signals are merged, because one probe serves them all.
func (s *Server) RequestProbe() { chans.Notify(s.probeRequests) }

// SharedConnsOpened returns how many shared connections have been opened so far. When the number
// changes, the server may have restarted.
func (s *Server) SharedConnsOpened() int64 { return s.sharedConnsOpened.Load() }

// RepliedWithin reports whether any reply has arrived within d on a connection that requests share.
// An overloaded server still sends replies when its connection already counts as silent.
func (s *Server) RepliedWithin(d time.Duration) bool {
	heard := func(c *Conn) bool {
		return c != nil && c.socket.health.repliedWithin(d)
	}
	s.sharedConnector.mu.Lock()
	defer s.sharedConnector.mu.Unlock()
	return heard(s.sharedConnector.currentConn) || slices.ContainsFunc(s.sharedConnector.replacedConns, heard)
}

// noteNewSharedConn counts a new shared connection. It requests a probe of the server after a
// reconnection, or if conn has already ended. It ignores the other kinds of connection.
func (c *connector) noteNewSharedConn(conn *Conn) {
	if c.sharedConnector != nil {
		return
	}
	s := c.server
	conn.socket.serverToProbeOnClose.Store(s)
	conn.socket.replyValidator.setFlushCallback(s.noteAnnouncedFlush)
	if s.sharedConnsOpened.Add(1) > 1 || conn.IsClosedOrBroken() {
		s.RequestProbe()
	}
}

// probeContextKey is the context key that marks a request as sent by [Server.Probe].
type probeContextKey struct{}

// Probe sends PING to the server, and connects first if necessary. The error is nil after any
// reply, even an error reply. loading is true if the server still loads its data. A failed probe
// starts no pause between attempts to connect, because requests would fail during that pause even
// if the server were back.
func (s *Server) Probe(ctx context.Context) (loading bool, err error) {
	ctx = context.WithValue(WithUrgentPriority(ctx), probeContextKey{}, true)
	for range 2 { // retry once, because a connection can break while the server is healthy
		var c *Conn
		c, err = s.Conn(ctx)
		if err == nil {
			result := c.Do(ctx, c.B().Ping().Build())
			loading, err = reply.FromError(result.Error()).Kind == reply.Loading, result.NonRedisError()
		}
		if !IsBrokenConn(err) {
			break
		}
	}
	return loading, err
}
