package engine

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/session"
)

// maxPastLease is the most owner states that the resolver keeps retrying after their leases have
// expired. It bounds the memory used during a long outage. The value is ten times the number of
// requests that one connection can have in flight.
const maxPastLease = 10_000

// givesUpLocked reports whether the resolver should stop retrying an owner's requests after a
// failed try.
//
// Giving up is safe once the leases of those requests have expired, with one exception. A frozen
// server may have a request in its input buffer, and the lease starts only when the server runs it.
// So if a request can still run, the resolver adds the owner to pastLease and keeps retrying. It
// gives up anyway if the server's error is permanent, the client is shutting down, or maxPastLease
// is reached.
func (r *resolver) givesUpLocked(res *resolution, now clock.Instant) bool {
	if slices.ContainsFunc(res.list, func(u unresolvedRequest) bool { return now < u.until }) {
		return false
	}
	errReply := reply.Of(res.err)
	permanentError := errReply.IsReply() && !errReply.Retryable()
	if !res.lostRequestMayRunLocked() || permanentError {
		return true
	}
	if r.engine.session.StateLocked() >= session.Draining {
		return true
	}
	if len(r.pastLease) < maxPastLease {
		r.pastLease[res.ownerState] = true
	}
	return !r.pastLease[res.ownerState]
}

// logLimit rate-limits a warning that every call can cause, and that would flood the log. An
// example is a request that the resolver gives up on during an outage.
type logLimit struct {
	logged int       // counts the warnings in the current window, including suppressed warnings
	since  time.Time // when the current window started
}

// The resolver logs at most maxLogged individual warnings per logWindow. It sums up further
// warnings in one log line per round.
const (
	maxLogged = 100
	logWindow = 10 * time.Second
)

// allowsLocked counts a warning, and reports whether the warning may be logged individually.
func (l *logLimit) allowsLocked(limit int, window time.Duration) bool {
	if now := time.Now(); now.Sub(l.since) >= window {
		l.logged = 0
		l.since = now
	}
	l.logged++
	return l.logged <= limit
}
