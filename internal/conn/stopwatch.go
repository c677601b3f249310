package conn

import "time"

// stopwatch times the first replies of a pipeline, which excludes a WAIT at the pipeline's end.
// rueidis returns all replies together, so the time must be taken where the bytes are read.
type stopwatch struct {
	started     time.Time
	repliesLeft int           // how many more replies stop the stopwatch
	took        time.Duration // 0 until the stopwatch has stopped
}

func (s *stopwatch) countReply() {
	if s.repliesLeft == 0 {
		return
	}
	s.repliesLeft--
	if s.repliesLeft == 0 {
		s.took = max(time.Since(s.started), 1)
	}
}

// StartStopwatch starts timing the next n replies. Use it only on the connection from
// [Server.Exclusive], which no other request shares.
func (c *Conn) StartStopwatch(n int) {
	p := &c.wire.protocol
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopwatch = stopwatch{started: time.Now(), repliesLeft: n}
}

// Stopwatch returns the time from StartStopwatch to the last timed reply, or 0 if that is unknown.
func (c *Conn) Stopwatch() time.Duration {
	p := &c.wire.protocol
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stopwatch.took
}
