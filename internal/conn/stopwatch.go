package conn

import "time"

// replyTimer times the first replies of a pipeline, which excludes a WAIT at the pipeline's end.
// rueidis returns all replies together, so the time must be taken where the bytes are read.
type replyTimer struct {
	startedAt   time.Time
	repliesLeft int           // how many more replies must arrive before the timing stops
	elapsed     time.Duration // 0 until the last timed reply has arrived
}

func (s *replyTimer) countReply() {
	if s.repliesLeft == 0 {
		return
	}
	s.repliesLeft--
	if s.repliesLeft == 0 {
		s.elapsed = max(time.Since(s.startedAt), 1)
	}
}

// StartTimingReplies starts timing the next n replies. Use it only on the connection from
// [Server.ExclusiveConn], which no other request shares.
func (c *Conn) StartTimingReplies(n int) {
	p := &c.socket.replyValidator
	p.mu.Lock()
	defer p.mu.Unlock()
	p.replyTimer = replyTimer{startedAt: time.Now(), repliesLeft: n}
}

// TimedRepliesDuration returns the time from StartTimingReplies to the last timed reply, or 0 if
// that time is unknown.
func (c *Conn) TimedRepliesDuration() time.Duration {
	p := &c.socket.replyValidator
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.replyTimer.elapsed
}
