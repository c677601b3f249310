package conn

import "time"

// stopwatch times the first replies of a pipeline. rueidis returns all replies together, so only
// the reader of the bytes can tell the server's time from that of a WAIT at the pipeline's end.
type stopwatch struct {
	started time.Time
	missing int           // replies until it stops
	took    time.Duration // 0: it has not stopped
}

func (s *stopwatch) countReply() {
	if s.missing == 0 {
		return
	}
	s.missing--
	if s.missing == 0 {
		s.took = max(time.Since(s.started), 1)
	}
}

// StartStopwatch times the next n replies. It is for the connection of [Server.Exclusive].
func (c *Conn) StartStopwatch(n int) {
	if c.wire == nil {
		return
	}
	p := &c.wire.protocol
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopwatch = stopwatch{started: time.Now(), missing: n}
}

// Stopwatch returns how long the replies have taken, or 0 if that is not known.
func (c *Conn) Stopwatch() time.Duration {
	if c.wire == nil {
		return 0
	}
	p := &c.wire.protocol
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stopwatch.took
}
