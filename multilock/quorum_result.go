package multilock

import (
	"errors"
	"fmt"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/conn"
)

// failureKind classifies the failure of a round. It decides whether another round is worth trying.
type failureKind int

const (
	failurePermanent failureKind = iota // an error that the next round would meet again
	failureContended                    // another owner holds what the call needs
	failureTimedOut                     // an error whose retries were cut short by a wait limit
)

// mayBeFree returns the placeholder result for member i after the call has released it, or has
// stopped waiting for it.
func mayBeFree(i int) memberResult {
	return memberResult{err: atMember(i, redlatch.ErrNotAcquired), unknown: true}
}

func (r memberResult) isHeld() bool      { return r.hold != nil }
func (r memberResult) isMissing() bool   { return r.hold == nil }
func (r memberResult) isAbandoned() bool { return r.isMissing() && r.abandoned }

// isContended reports whether the member is missing although its server has not failed: another
// owner holds it, or this call has released it or stopped waiting for it.
func (r memberResult) isContended() bool {
	return r.isMissing() && errors.Is(r.err, redlatch.ErrNotAcquired)
}

// isBusy reports whether the member's server has replied that another owner holds it.
func (r memberResult) isBusy() bool { return r.isContended() && !r.unknown }

// isBroken reports whether the member failed for a reason other than another owner.
func (r memberResult) isBroken() bool { return r.isMissing() && !r.isContended() }

// isBrokenPermanently reports whether the member failed although its client had time to retry.
func (r memberResult) isBrokenPermanently() bool { return r.isBroken() && !r.timedOut }

// isDown reports whether the member is broken. A server that has just restarted, and grants nothing
// until config.Config.RestartDelay has passed, does not count: a waiting call should sit out that
// delay instead of giving up.
func (r memberResult) isDown() bool { return r.isBroken() && conn.AsRestartDelay(r.err) == nil }

// isRefused reports whether the server rejects the request until its settings change, as with a
// missing permission.
func (r memberResult) isRefused() bool { return errors.Is(r.err, redlatch.ErrRefused) }

// failure classifies a round that has no majority, and builds its error. If the broken members
// alone rule out a majority, the error lists only those, so that it does not match ErrNotAcquired.
func (r *quorumRound) failure() (failureKind, error) {
	kind := failureContended
	relevant := memberResult.isMissing
	if r.tooMany(memberResult.isBroken) {
		kind = failureTimedOut
		relevant = memberResult.isBroken
		if r.tooMany(memberResult.isBrokenPermanently) {
			kind = failurePermanent
		}
	}
	if r.tooMany(memberResult.isRefused) { // these rule out a majority even if all others recover
		relevant = memberResult.isRefused
	}
	var errs []error
	for _, i := range r.indexes(relevant) {
		if !r.results[i].unknown {
			errs = append(errs, r.results[i].err)
		}
	}
	if kind == failureContended && len(r.indexes(memberResult.isBusy)) == 0 {
		// No member is known to be busy, so the wait limit expired before the free ones were tried.
		errs = append(errs, r.waitOverError())
	}
	return kind, fmt.Errorf("could not acquire a majority (%d of %d members): %w", r.lock.need, len(r.results), join(errs))
}
