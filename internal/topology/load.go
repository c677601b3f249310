package topology

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/reply"
)

// loadRefusalLasts is for how long a server that does not tell its load is not asked again.
const loadRefusalLasts = 5 * time.Minute

// loadSupport is what a node has learnt from its questions about the server's load.
type loadSupport struct {
	answered       bool      // so a connection that breaks later is no refusal
	noInfo, noTime time.Time // until when the command is not sent
}

// ReadLoad asks the server how much time its scripts have taken. known is false if the server does
// not say, or does not reply within the command timeout. Only one goroutine at a time may call it.
func (n *Node) ReadLoad(ctx context.Context) (r layout.ScriptReading, known bool) {
	support := &n.loadSupport
	if time.Now().Before(support.noInfo) {
		return r, false
	}
	commands := [][]string{{"INFO", "commandstats"}, {"TIME"}}
	if time.Now().Before(support.noTime) {
		commands = commands[:1]
	}
	ctx, cancel := context.WithTimeout(ctx, n.topology.cfg.Timeout)
	defer cancel()
	results, err := n.Server.AskAside(ctx, commands...)
	if err != nil || ctx.Err() != nil {
		return r, false
	}
	if err := results[len(results)-1].NonRedisError(); err != nil {
		if conn.ClosedByServer(err) && !support.answered {
			support.noInfo = time.Now().Add(loadRefusalLasts)
		}
		return r, false
	}
	text, err := results[0].ToString()
	if r.Total, known = layout.Info(text).ScriptTime(); !known {
		if !reply.Of(err).Temporary() {
			support.noInfo = time.Now().Add(loadRefusalLasts)
		}
		return r, false
	}
	support.answered = true
	r.At = time.Now()
	if len(results) > 1 {
		if clock, _ := results[1].AsIntSlice(); len(clock) == 2 {
			r.At = time.Unix(clock[0], clock[1]*int64(time.Microsecond))
		} else {
			support.noTime = time.Now().Add(loadRefusalLasts)
		}
	}
	return r, true
}
