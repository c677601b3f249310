package redistest

import (
	"strings"
	"sync"
	"time"
)

// capacity makes the server behind a relay look slow. The commands of all connections stand in one
// queue, in which each script takes a fixed time.
type capacity struct {
	mu        sync.Mutex
	perScript time.Duration // 0: no limit
	busyUntil time.Time
}

// LimitScripts lets the server run so many scripts a second, over all connections; 0 ends that.
// Other commands take no time, but wait behind the scripts.
func (r *Relay) LimitScripts(perSecond int) {
	r.capacity.mu.Lock()
	defer r.capacity.mu.Unlock()
	r.capacity.perScript = 0
	if perSecond > 0 {
		r.capacity.perScript = time.Second / time.Duration(perSecond)
	}
}

// schedule returns when a command that arrives now has run.
func (c *capacity) schedule(cmd []string) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); c.busyUntil.Before(now) {
		c.busyUntil = now
	}
	if strings.HasPrefix(strings.ToUpper(cmd[0]), "EVAL") {
		c.busyUntil = c.busyUntil.Add(c.perScript)
	}
	return c.busyUntil
}
