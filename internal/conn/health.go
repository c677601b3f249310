package conn

import (
	"time"
)

// silence is for how long nothing has come since something was sent.
func (w *wire) silence() time.Duration {
	asked := w.asked.Load()
	if asked == 0 {
		return 0
	}
	return time.Since(w.born) - time.Duration(asked)
}

// distrust dates the start of a silence back by up to d: a request without an answer may have
// waited here before its bytes left. The silence never reaches back beyond the last reply. A
// connection that delivers late replies works, and a new connection would only add to the backlog.
func (w *wire) distrust(d time.Duration) {
	if asked := w.asked.Load(); asked != 0 {
		sinceReply := time.Since(time.Unix(0, w.alive.Load()))
		w.asked.CompareAndSwap(asked, asked-int64(min(d, max(sinceReply-w.silence(), 0))))
	}
}

// Ended says whether the connection is closed or broken.
func (c *Conn) Ended() bool { return c.closed.Load() || c.wire != nil && c.wire.ended.Load() }

// heard says whether something has come since something was sent.
func (c *Conn) heard() bool { return c.wire == nil || c.wire.silence() == 0 }

// answers is false when the connection has ended, or bytes were sent and nothing has come back for
// maxSilence.
func (c *Conn) answers(maxSilence time.Duration) bool {
	return !c.Ended() && (c.wire == nil || c.wire.silence() < maxSilence)
}

// suspectAfter is for how long nothing may come on a connection that is pinged at an interval. If
// it takes longer, the process did not run.
func suspectAfter(ping time.Duration) time.Duration { return 3*ping + time.Second }

// suspect says whether a new connection is more likely to work than this one: nothing has come on
// it for too long, or since another one to the same server broke.
func (c *Conn) suspect() bool {
	return c.wire != nil && c.wire.suspectAfter != 0 && time.Now().UnixNano()-c.wire.alive.Load() > int64(c.wire.suspectAfter)
}

// suspectOthers is called when the connection has broken under a request. What has ended it has
// often ended the others to its server too, and one of them is needed to find out what became of
// the request. Those on which something has come since the request began are well.
func (c *Conn) suspectOthers() {
	if c.wire == nil {
		return
	}
	n, began := c.connector.server, c.wire.used.Load()
	for _, other := range []*connector{&n.requests, &n.lone, &n.exclusive} {
		other.mu.Lock()
		if conn := other.current; conn != nil && conn.wire != nil && conn.wire.alive.Load() < began {
			conn.wire.alive.Store(0)
		}
		other.mu.Unlock()
	}
}
