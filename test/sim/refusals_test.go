package sim_test

import (
	"math/rand/v2"
	"strings"
	"time"
)

// refusals are the errors of a proxy's rate limit, of a full disk and of a long script.
var refusals = []string{
	"ERR rate limit exceeded",
	"MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk.",
	"BUSY Redis is busy running a script.",
}

// planRefusals makes the servers of every third schedule with faults refuse commands. The refusals
// begin at time zero, so that Open meets them. Each command has its own rate, because with one rate
// for all, few clients would get beyond the handshake. WAIT and INFO are spared, because their
// refusal switches the check of replicas off.
func (s *simulation) planRefusals(seed uint64) {
	rnd := rand.New(rand.NewPCG(seed, 3))
	if s.peaceful || s.planned || rnd.IntN(3) != 0 {
		return
	}
	words, length := refusals[rnd.IntN(len(refusals))], time.Duration(rnd.Int64N(int64(2*watchdogTimeout)))
	s.log("commands are refused for %v: %s", length, words)
	s.extendFaults(length)
	percent := map[string]int{"WAIT": 0, "INFO": 0}
	s.refusalOf = func(command string) string {
		if _, drawn := percent[command]; !drawn {
			percent[command] = []int{0, 0, 20, 80}[rnd.IntN(4)]
		}
		if rnd.IntN(100) < percent[command] {
			return words
		}
		return ""
	}
	s.after(length, func() { s.refusalOf = nil })
}

// screen sees each command of a connection before the server does, and returns its refusal or "".
// It also checks that the connection does not mix scripts with subscriptions, where a refusal could
// give a script the reply to another request.
func (c *conn) screen(command string) string {
	script, subscription := strings.HasPrefix(command, "EVAL"), strings.HasSuffix(command, "SUBSCRIBE")
	if script && c.subscriptions || subscription && c.scripts {
		c.w.fail("connection %d carries both scripts and subscriptions", c.id)
	}
	c.scripts = c.scripts || script
	c.subscriptions = c.subscriptions || subscription
	if c.w.refusalOf == nil {
		return ""
	}
	return c.w.refusalOf(command)
}
