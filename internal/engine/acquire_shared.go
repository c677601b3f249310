package engine

import (
	"fmt"

	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/reqerr"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/wait"
)

// This file contains the steps that Acquire (one lock) and AcquireAtomic (several locks) share:
// admission, events, the clean-up after a failure, and the final error.

// registerCallOnLocks counts a new call, so that a shutdown waits for the call. It stores a
// reference to the owner's state for locks[i] in states[i], and fails if the client is closed.
// After a success the caller must drop each reference, and call Session.FinishCallLocked once.
func (e *Engine) registerCallOnLocks(locks []*Lock, params *acquire.Params, states []*ownerState) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.session.AdmitCallLocked(); err != nil {
		return err
	}
	for i, l := range locks {
		var o *ownerState
		if params.Fresh { // a new owner has had no hand-off, so its thread id is still its own
			o = e.retainStateOfThreadLocked(l, params.Owner)
		} else {
			o = e.retainOwnerStateLocked(l, params.Owner)
		}
		o.ownerGeneratedByCall = params.Fresh
		states[i] = o //nolint:gosec // states is as long as locks
	}
	return nil
}

// reportAcquireEvent adds the lock's name and the cause of any wait to an event, and queues the
// event for the observers. Callers on a hot path check Events.Wants first, so that a client without
// observers does not read the clock.
func (e *Engine) reportAcquireEvent(l *Lock, blame wait.Blame, report event.Event) {
	report.Lock, report.LockKind = l.Name, l.Kind.Name
	report.Owner.Client = e.session.ID
	report.Cause = blame.Cause(report.Err, report.Took)
	e.session.Events.Report(report)
}

// awaitCleanUp waits up to session.CancelGrace for the resolver to undo what a failed call's
// requests may have done in Redis. It reports whether the resolver finished in time. Thanks to this
// wait, most failed calls have left nothing in Redis when they return.
func (e *Engine) awaitCleanUp(requests *session.CallContext, states ...*ownerState) (resolved bool) {
	grace := session.WithTimeout(requests, session.CancelGrace)
	defer grace.Cancel()
	resolved = true
	for _, o := range states {
		if e.awaitRequestsResolved(grace, o) != nil {
			resolved = false
		}
	}
	return resolved
}

// mergeWithStopReason turns the last error of a failed call into the error for the caller.
// errIfWaitEnded returns why the call may not continue, such as a cancelled context, or nil. If a
// request has failed and the call was stopped too, the error names both causes, and combined is
// true.
func mergeWithStopReason(err error, stopReason func() error) (combined bool, final error) {
	if reqerr.IsFailedRequest(err) {
		if reason := stopReason(); reason != nil {
			return true, reqerr.JoinWithOutageErr(reason, err)
		}
	}
	return false, reqerr.ToCallerError(err)
}

// addOtherOwnerToError adds a hint that another owner had l to the context error that ended a wait.
// The hint says whether that owner is in this client, because the caller may then be waiting for
// its own hold. The result wraps only err.
func (e *Engine) addOtherOwnerToError(err error, l *Lock, o *ownerState) error {
	e.mu.Lock()
	isLocal := e.heldByOtherLocalOwnerLocked(l, o)
	e.mu.Unlock()
	if isLocal {
		return fmt.Errorf("%w (another owner in this client had the lock)", err)
	}
	return fmt.Errorf("%w (another owner had the lock, or was ahead in the queue)", err)
}
