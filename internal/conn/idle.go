package conn

import (
	"context"
	"time"

	"github.com/redis/rueidis"
)

// A connection can die without a word while nobody uses it: a server or a proxy ends idle ones, a
// NAT forgets them, or the process is frozen for a while. A request on it would fail beside a
// healthy server. Nothing here sends a request again, or delays one on a connection that is well.
//
// These times are read from the wall clock, which goes on while the machine is suspended. A clock
// that is set costs one new connection at most.

// idleAfter is after how long without a request a connection is idle.
const idleAfter = time.Second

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

// guardIfIdle is called before each request. The first one after an idle time gets a timer, which
// must be stopped after the request. If the connection stays silent while the server answers on a
// new one, the timer ends it. Then the request fails as on any broken connection, before its
// timeout. Other requests have all of that, since a proxy can be slow with one and greet at once.
func (c *Conn) guardIfIdle() *time.Timer {
	if c.wire == nil {
		return nil
	}
	now := time.Now().UnixNano()
	if now-c.wire.used.Swap(now) < int64(idleAfter) {
		return nil
	}
	return time.AfterFunc(c.connector.maxSilence, func() {
		ctx := AsUrgent(c.connector.server.life)
		if c.overtaken(ctx) && !c.heard() {
			c.suspectOthers()
			_ = c.wire.Close()
		}
	})
}

// overtaken is called when a request has been open for maxSilence. It says whether the connection
// was silent for that long, and the server answers on a new one.
func (c *Conn) overtaken(ctx context.Context) bool {
	// The silence began when the request was sent, a moment after the timer: wait for the rest.
	if c.heard() || !Sleep(ctx, c.connector.maxSilence-c.wire.silence()) {
		return false
	}
	next, err := c.connector.conn(ctx)
	return err == nil && next != c
}

// Exchange sends a pipeline, and ends the connection when not all of it is answered. Other requests
// wait behind this one. So a connection that stays silent is given up as soon as the server answers
// on another.
func (c *Conn) Exchange(ctx context.Context, commands []rueidis.Completed) []rueidis.RedisResult {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watch := time.AfterFunc(c.connector.maxSilence, func() {
		if c.overtaken(ctx) {
			c.suspectOthers()
			cancel()
		}
	})
	defer watch.Stop()
	replies := c.DoMulti(ctx, commands...)
	if replies[len(replies)-1].NonRedisError() != nil {
		c.Close()
	}
	return replies
}
