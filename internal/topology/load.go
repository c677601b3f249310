package topology

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/reply"
)

// loadRetryDelay is how long ReadLoad stops sending a command that the server does not support.
//
// ReadLoad keeps no refusal.Streak, and believes the first error. A Streak would repeat the query
// at a server that may be overloaded, and exclusion never depends on the reply.
const loadRetryDelay = 5 * time.Minute

// loadSupport records which of ReadLoad's commands a server supports.
type loadSupport struct {
	// INFO has worked, so a closed connection does not mean "unsupported".
	replied                      bool
	skipInfoUntil, skipTimeUntil time.Time // INFO and TIME are not sent before these times
}

// ReadLoad returns the total time that the server has spent in scripts. known is false if the
// server does not report that time, or does not reply within the command timeout. ReadLoad is not
// safe for concurrent use.
func (n *Node) ReadLoad(ctx context.Context) (r layout.ScriptReading, known bool) {
	support := &n.loadSupport
	if time.Now().Before(support.skipInfoUntil) {
		return r, false
	}
	commands := [][]string{{"INFO", "commandstats"}, {"TIME"}}
	if time.Now().Before(support.skipTimeUntil) {
		commands = commands[:1]
	}
	ctx, cancel := context.WithTimeout(ctx, n.topology.cfg.Timeout)
	defer cancel()
	results, err := n.Server.QueryOnSynchronousConn(ctx, commands...)
	if err != nil || ctx.Err() != nil {
		return r, false
	}
	if err := results[len(results)-1].NonRedisError(); err != nil {
		if conn.ClosedByServer(err) && !support.replied {
			support.skipInfoUntil = time.Now().Add(loadRetryDelay)
		}
		return r, false
	}
	text, err := results[0].ToString()
	r.Total, known = layout.Info(text).ScriptTime()
	if !known {
		if !reply.FromError(err).IsKnownTemporary() {
			support.skipInfoUntil = time.Now().Add(loadRetryDelay)
		}
		return r, false
	}
	support.replied = true
	r.At = time.Now()
	if len(results) > 1 {
		if clock, _ := results[1].AsIntSlice(); len(clock) == 2 {
			r.At = time.Unix(clock[0], clock[1]*int64(time.Microsecond))
		} else {
			support.skipTimeUntil = time.Now().Add(loadRetryDelay)
		}
	}
	return r, true
}
