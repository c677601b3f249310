package conn

import (
	"context"
	"time"

	"github.com/redis/rueidis"
)

// A connection can die without a word while nobody uses it: a server or a proxy ends idle ones, a
// NAT forgets them, or the process is frozen for a while. A request on it would fail beside a
// healthy server. Nothing here sends a request again, or delays one on a connection that is well.

// idleAfter is after how long without a request a connection is idle.
const idleAfter = time.Second

// guardIfIdle is called before each request. The first one after an idle time gets a timer, which
// must be stopped after the request. If the connection stays silent while the server answers on a
// new one, the timer ends it. Then the request fails as on any broken connection, before its
// timeout. Other requests have all of that, since a proxy can be slow with one and greet at once.
func (c *Conn) guardIfIdle() *time.Timer {
	if c.wire == nil {
		return nil
	}
	now := time.Now().UnixNano()
	if now-c.wire.lastRequest.Swap(now) < int64(idleAfter) {
		return nil
	}
	return time.AfterFunc(c.connector.maxSilence, func() {
		ctx := AsUrgent(c.connector.server.life)
		if c.overtaken(ctx) && c.awaitsReply() {
			c.suspectOthers()
			_ = c.wire.Close()
		}
	})
}

// overtaken is called when a request has been open for maxSilence. It says whether the connection
// was silent for that long, and the server answers on a new one.
func (c *Conn) overtaken(ctx context.Context) bool {
	// The silence began when the request was sent, a moment after the timer: wait for the rest.
	if !c.awaitsReply() || !Sleep(ctx, c.wire.health.untilSilent(c.connector.maxSilence)) {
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
