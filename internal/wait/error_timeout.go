package wait

import (
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reqerr"
	"github.com/redlatch/redlatch/internal/session"
)

// This file decides which error a call returns when its wait limit expires. Users skip their work
// after fault.ErrNotAcquired, trusting that another owner does it. So that error requires evidence
// of another owner. Without such evidence, the call reports an outage. If the caller's context ends
// the wait, the same evidence decides what the error says.

// withOutage adds the outage that the queue's first waiter has met, if any, to the error that stops
// this call.
func (w *Waiter[C]) withOutage(stopErr error) error {
	_, outage := w.readEvidence()
	return reqerr.JoinWithOutageErr(stopErr, outage)
}

// explainStop adds the queue's outage, if any, to the error that has ended a sleep behind other
// waiters. It leaves the error of an expired wait limit unchanged, because timeoutResult adds the
// outage to that error.
func (w *Waiter[C]) explainStop(err error) error {
	if errors.Is(err, fault.ErrNotAcquired) {
		return err
	}
	return w.withOutage(err)
}

// timeoutResult returns the result of a call whose wait limit has expired. It returns notAcquired,
// which matches fault.ErrNotAcquired, only with evidence of another owner.
//
// A call without evidence tries to obtain some, because its requests may run for
// session.CancelGrace beyond the wait limit. It waits for the reply to the first waiter, or makes
// an attempt itself. That attempt can succeed, so the result can be nil.
func (w *Waiter[C]) timeoutResult(notAcquired error) error {
	for {
		pending, outage := w.readEvidence()
		mayTry, priority, _ := w.queueStatus()
		callerErr := w.CallerErr()
		switch {
		case pending == nil:
			return reqerr.JoinWithOutageErr(notAcquired, outage)
		case callerErr != nil:
			return callerErr
		case w.Requests.Err() != nil:
			return reqerr.JoinWithOutageErr(notAcquired, errNoReply)
		case mayTry || priority == Reenters:
			decided, err := w.attemptAfterTimeout(notAcquired)
			if decided {
				return err
			}
		default:
			w.wakeFirstIfOrphansGone()
			w.awaitEvidence(pending)
		}
	}
}

// attemptAfterTimeout makes one attempt after the wait limit, to obtain evidence. If decided is
// true, err is the result of the call. Otherwise the caller must read the evidence again.
func (w *Waiter[C]) attemptAfterTimeout(notAcquired error) (decided bool, err error) {
	if err := w.awaitOrphans(&w.Requests); err != nil {
		return true, err
	}
	if w.behindOrphan() && w.roundTrip > time.Until(w.deadline)+session.CancelGrace {
		// The attempt would be cancelled before its reply, and might leave another orphaned grant. The
		// next calls could then not trust their refusals, and would leave orphaned grants in turn.
		return true, errOrphan
	}
	o := w.Call.Attempt()
	w.returnCredit(o.Err)
	switch {
	case o.Result == Done:
		return true, nil
	case o.Result == Early: // Another owner in this client has the lock, which is evidence enough.
		return true, notAcquired
	case o.Result == Throttled:
		return true, reqerr.JoinWithOutageErr(notAcquired, w.session.NoCreditError(w.params.Key.Name))
	case o.Result == Again, o.Result == Behind, errors.Is(o.Err, fault.ErrNotAcquired):
		return false, nil // Redis neither granted nor refused the lock, so there is nothing to record.
	}
	w.recordListReply(o)
	w.recordEvidence(o)
	return o.Result == Failed, o.Err
}

// awaitEvidence sleeps until pending is closed, another call wakes the waiter, or the context
// Requests is done.
func (w *Waiter[C]) awaitEvidence(pending <-chan struct{}) {
	select {
	case <-pending:
	case <-w.wakeUp:
	case <-w.Requests.Done():
	}
}

// recordObstacle records for EndedBehindOwner whether another owner was blocking the call when Wait
// failed. It must read the evidence now, because the waiter leaves its queue before the call's
// error is complete.
func (w *Waiter[C]) recordObstacle() {
	pending, outage := w.readEvidence()
	w.endedBehindOwner = w.wasBlocked && pending == nil && outage == nil
}

// EndedBehindOwner reports whether err, the final error of the call, is the end of the caller's
// context during a wait for another owner. That takes the same evidence as fault.ErrNotAcquired.
func (w *Waiter[C]) EndedBehindOwner(err error) bool {
	return w.endedBehindOwner && fault.IsEndOfContext(err) && !errors.Is(err, fault.ErrUnavailable)
}
