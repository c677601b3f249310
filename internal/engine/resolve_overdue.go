package engine

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/session"
)

// maxOverdue is how many holdings stay in doubt beyond their leases. It bounds the memory in a long
// outage, and is ten times the requests that one connection can have open.
const maxOverdue = 10_000

// givesUpLocked says whether to forget doubts that could not be settled. That is safe when their
// leases are over, with one exception. A frozen server can have a request in its input buffer, and
// the lease begins when it runs that. So such a holding is kept as overdue, unless the server
// refuses for good, or the client is shutting down.
func (r *resolver) givesUpLocked(s *resolution, now clock.Instant) bool {
	if slices.ContainsFunc(s.list, func(d unresolved) bool { return now < d.until }) {
		return false
	}
	if result := reply.Of(s.err); !s.mayChangeLocked() || result.Is() && !result.Retryable() {
		return true
	}
	if r.engine.session.StateLocked() >= session.Draining {
		return true
	}
	if len(r.overdue) < maxOverdue {
		r.overdue[s.ownerState] = true
	}
	return !r.overdue[s.ownerState]
}

// logLimit keeps an outage from filling the log: each call can leave a request in doubt.
type logLimit struct {
	logged int
	since  time.Time
}

const (
	maxLogged = 100 // one by one, the others in one line for each round
	logWindow = 10 * time.Second
)

func (l *logLimit) allowsLocked() bool {
	if now := time.Now(); now.Sub(l.since) >= logWindow {
		l.logged, l.since = 0, now
	}
	l.logged++
	return l.logged <= maxLogged
}
