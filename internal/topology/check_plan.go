package topology

import (
	"context"

	"github.com/redlatch/redlatch/internal/conn"
)

// checkPlan says when a requested check of an address begins, and how long it waits for a reply
// before the next check may begin.
type checkPlan uint8

const (
	checkQuickly   checkPlan = iota // begin now, and wait for checkTimeout
	checkPatiently                  // begin now, and wait for Timeout if that is longer
	checkLater                      // do not begin yet
)

// plan weighs the need for a check against its cost. With TLS, each check costs the server a
// handshake, and a fleet's checks can cause the delays that request further checks.
func (m *addressMonitor) plan() checkPlan {
	n := m.node
	slowHandshakes, replicaMissing := n.Server.SlowHandshakes.Active(), n.Writes.ReplicaList().Incomplete
	switch {
	case n.topology.cfg.TLS == nil:
		return checkQuickly
	case n.Writes.PausesGrants():
		// A replica may have been promoted, and the address can be mute while it moves there. Unless
		// a check finds the successor within the pause, the former master grants locks again.
		return checkQuickly
	case replicaMissing && !slowHandshakes: // the address can also move after the pause
		return checkQuickly
	case n.hasLostAddress() && n.Server.Current() != nil:
		// Further connections keep dialling in vain, and their slow handshakes would postpone the check
		// forever. Without the shared connection, its own dials decide which server the client uses.
		return checkPatiently
	case slowHandshakes && !replicaMissing && !m.isAwaited():
		return checkLater
	default:
		return checkPatiently
	}
}

// awaitPlan waits until a requested check may begin, and returns its plan. It returns false if the
// node is closed or replaced first.
func (m *addressMonitor) awaitPlan() (checkPlan, bool) {
	for {
		if plan := m.plan(); plan != checkLater {
			return plan, true
		}
		if !conn.Sleep(m.node.Server.Life(), minBackoff) || m.node.isReplaced() {
			return checkLater, false
		}
	}
}

// limitWait returns the context for a check that begins now. The wait of a patient check ends early
// if the plan becomes checkQuickly, because grants can begin to pause at any time.
func (m *addressMonitor) limitWait(plan checkPlan) (context.Context, context.CancelFunc) {
	n := m.node
	if plan == checkQuickly {
		return context.WithTimeout(n.Server.Life(), checkTimeout)
	}
	ctx, cancel := context.WithTimeout(n.Server.Life(), max(checkTimeout, n.topology.cfg.Timeout))
	n.spawn(func() {
		for pause := checkTimeout; conn.Sleep(ctx, pause); pause = minBackoff {
			if m.plan() == checkQuickly {
				cancel()
			}
		}
	})
	return ctx, cancel
}
