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
const maxOwnersRetriedPastLease = 10_000

// shouldGiveUpLocked reports whether the resolver should stop retrying an owner's requests after a
// failed try.
//
// Giving up is safe once the leases of those requests have expired, with one exception. A frozen
// server may have a request in its input buffer, and the lease starts only when the server runs it.
// So if a request can still run, the resolver adds the owner to ownersRetriedPastLease and keeps
// retrying. It gives up anyway if the server's error is permanent, the client is shutting down, or
// maxOwnersRetriedPastLease is reached.
func (r *lostReplyResolver) shouldGiveUpLocked(cleanUp *ownerCleanUp, now clock.Instant) bool {
	if slices.ContainsFunc(cleanUp.requestsToResolve, func(u unresolvedRequest) bool { return now < u.leaseExpiredBy }) {
		return false
	}
	errReply := reply.FromError(cleanUp.roundErr)
	permanentError := errReply.IsReply() && !errReply.Retryable()
	if !cleanUp.lostRequestMayRunLocked() || permanentError {
		return true
	}
	if r.engine.session.StateLocked() >= session.Draining {
		return true
	}
	if len(r.ownersRetriedPastLease) < maxOwnersRetriedPastLease {
		r.ownersRetriedPastLease[cleanUp.ownerState] = true
	}
	return !r.ownersRetriedPastLease[cleanUp.ownerState]
}

// warningRateLimiter keeps a frequent warning from flooding the log. For example, the resolver can
// give up on thousands of requests during an outage, and warns about each of them.
type warningRateLimiter struct {
	warningsInWindow int       // counts the warnings in the current window, including suppressed warnings
	windowStart      time.Time // when the current window started
}

// The resolver warns when it gives up on a request, but at most maxGiveUpWarnings times per
// giveUpWarningWindow. It sums up further requests in one log line.
const (
	maxGiveUpWarnings   = 100
	giveUpWarningWindow = 10 * time.Second
)

// allowWarningLocked counts a warning, and reports whether the warning may be logged individually.
func (l *warningRateLimiter) allowWarningLocked(limit int, window time.Duration) bool {
	if now := time.Now(); now.Sub(l.windowStart) >= window {
		l.warningsInWindow = 0
		l.windowStart = now
	}
	l.warningsInWindow++
	return l.warningsInWindow <= limit
}
