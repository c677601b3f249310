package conn

import "time"

// replyTimer times the first replies of a pipeline, which excludes a WAIT at the pipeline's end.
// rueidis returns all replies together, so the time must be taken where the bytes are read.
type stopwatch struct {
	started     time.Time
	repliesLeft int           // how many more replies must arrive before the timing stops
	took        time.Duration // 0 until the last timed reply has arrived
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

// StartTimingReplies starts timing the next n replies. Use it only on the connection from
// [Server.ExclusiveConn], which no other request shares.
func (c *Conn) StartStopwatch(n int) {
	p := &c.wire.protocol
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopwatch = stopwatch{started: time.Now(), repliesLeft: n}
}

// TimedRepliesDuration returns the time from StartTimingReplies to the last timed reply, or 0 if
// that time is unknown.
func (c *Conn) Stopwatch() time.Duration {
	p := &c.wire.protocol
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stopwatch.took
}
