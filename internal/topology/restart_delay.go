package topology

import (
	"context"
	"fmt"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/lua"
)

// NewGrant is [Replicated] for a call that may grant a new lock or permit. It sends nothing to a
// server that has run for less than RestartDelay, and returns a [conn.RestartDelayError] instead.
//
// A restart between the check and the request is safe, because a node connects only to its own
// process.
func NewGrant(ctx context.Context, to Route, call lua.Call[lua.Grant]) (lua.Grant, error) {
	if err := to.node.checkAge(ctx); err != nil {
		return lua.Grant{}, err
	}
	return Replicated(ctx, to, call)
}

func (n *Node) checkAge(ctx context.Context) error {
	if _, err := n.Server.Conn(ctx); err != nil { // the age comes with the connection
		return err
	}
	until := n.grantsFrom()
	left := time.Until(until)
	if left <= 0 {
		return nil
	}
	n.warnedYoung.Do(func() {
		n.topology.log.Warn("the server has just started, and grants nothing until RestartDelay is over",
			"server", n.address, "left", left.Round(time.Millisecond))
	})
	return n.Server.NotSent(&conn.RestartDelayError{Until: until})
}

func (n *Node) grantsFrom() time.Time { return n.Identity().Started.Add(n.topology.cfg.RestartDelay) }

// RestartDelayAt returns nil, unless the master of a key is known to have run for less than RestartDelay.
func (t *Topology) RestartDelayAt(key string) *conn.RestartDelayError {
	if n := t.Master(key); n != nil && time.Now().Before(n.grantsFrom()) {
		return &conn.RestartDelayError{Until: n.grantsFrom()}
	}
	return nil
}

// RequireAges fails if RestartDelay is set, and a connected master has not told its age. A server
// that hides its age only later counts as started at each new connection.
func (t *Topology) RequireAges() error {
	if t.cfg.RestartDelay == 0 {
		return nil
	}
	for _, n := range t.Masters() {
		switch id := n.Identity(); {
		case id.Started.IsZero(), id.TellsAge && id.RunID != "":
		case !id.TellsAge && id.RunID == "":
			return fmt.Errorf("RestartDelay needs the server's age, but %s does not tell uptime_in_seconds and run_id; "+
				"allow INFO server, or leave RestartDelay out", n.address)
		default:
			return fmt.Errorf("RestartDelay needs the server's age, but INFO server of %s lacks uptime_in_seconds or run_id, "+
				"as with Kvrocks; leave RestartDelay out", n.address)
		}
	}
	return nil
}
