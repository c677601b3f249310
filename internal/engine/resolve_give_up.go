package engine

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/session"
)

// maxOwnersRetriedPastLease is the most owner states that the resolver keeps retrying after their
// leases have expired. It bounds the memory used during a long outage. The value is ten times the
// number of requests that one connection can have in flight.
const maxPastLease = 10_000

// shouldGiveUpLocked reports whether the resolver should stop retrying an owner's requests after a
// failed try.
//
// Giving up is safe once the leases of those requests have expired, with one exception. A frozen
// server may have a request in its input buffer, and the lease starts only when the server runs it.
// So if a request can still run, the resolver adds the owner to ownersRetriedPastLease and keeps
// retrying. It gives up anyway if the server's error is permanent, the client is shutting down, or
// maxOwnersRetriedPastLease is reached.
func (r *resolver) givesUpLocked(cleanUp *resolution, now clock.Instant) bool {
	if slices.ContainsFunc(cleanUp.list, func(u unresolvedRequest) bool { return now < u.until }) {
		return false
	}
	errReply := reply.Of(cleanUp.err)
	permanentError := errReply.IsReply() && !errReply.Retryable()
	if !cleanUp.lostRequestMayRunLocked() || permanentError {
		return true
	}
	if r.engine.session.StateLocked() >= session.Draining {
		return true
	}
	if len(r.pastLease) < maxPastLease {
		r.pastLease[cleanUp.ownerState] = true
	}
	return !r.pastLease[cleanUp.ownerState]
}

// warningRateLimiter keeps a frequent warning from flooding the log. For example, the resolver can
// give up on thousands of requests during an outage, and warns about each of them.
type logLimit struct {
	logged int       // counts the warnings in the current window, including suppressed warnings
	since  time.Time // when the current window started
}

// The resolver warns when it gives up on a request, but at most maxGiveUpWarnings times per
// giveUpWarningWindow. It sums up further requests in one log line.
const (
	maxLogged = 100
	logWindow = 10 * time.Second
)

// allowWarningLocked counts a warning, and reports whether the warning may be logged individually.
func (l *logLimit) allowsLocked(limit int, window time.Duration) bool {
	if now := time.Now(); now.Sub(l.since) >= window {
		l.logged = 0
		l.since = now
	}
	l.logged++
	return l.logged <= limit
}
