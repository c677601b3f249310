package conn

import (
	"context"
	"slices"
	"time"
)

// ProbeRequests gets a signal when the connection for requests has ended or was replaced, and after RequestProbe.
// One goroutine may read it.
func (s *Server) ProbeRequests() <-chan struct{} { return s.probeRequests }

// RequestProbe asks the reader of ProbeRequests to look at the server. One signal is enough for many reasons.
func (s *Server) RequestProbe() {
	select {
	case s.probeRequests <- struct{}{}:
	default:
	}
}

// Connections is how many there have been for requests. Between two of them, the server may have
// restarted.
func (s *Server) Connections() int64 { return s.connections.Load() }

// HeardWithin reports whether any reply has arrived within d on a connection that requests share.
// An overloaded server still sends replies when its connection already counts as silent.
func (s *Server) HeardWithin(d time.Duration) bool {
	heard := func(c *Conn) bool {
		return c != nil && c.wire != nil && c.wire.health.provenWithin(d)
	}
	s.requests.mu.Lock()
	defer s.requests.mu.Unlock()
	return heard(s.requests.current) || slices.ContainsFunc(s.requests.retired, heard)
}

// announce tells the server of a new connection, if it is the one for requests.
func (c *connector) announce(conn *Conn) {
	if c.leader != nil {
		return
	}
	s := c.server
	if conn.wire != nil {
		conn.wire.sharedOf.Store(s)
	}
	if s.connections.Add(1) > 1 || conn.Ended() {
		s.RequestProbe()
	}
}

// probeKey marks the context of Reach.
type probeKey struct{}

// Reach connects if need be, and returns nil if the server answers, also with a refusal of PING.
// Its failure makes no request pause: that would fail although the server is back.
func (s *Server) Reach(ctx context.Context) (err error) {
	ctx = context.WithValue(AsUrgent(ctx), probeKey{}, true)
	for range 2 { // a connection that breaks says nothing about the server
		var c *Conn
		if c, err = s.Conn(ctx); err == nil {
			err = c.Do(ctx, c.B().Ping().Build()).NonRedisError()
		}
		if !Broke(err) {
			break
		}
	}
	return err
}
