package engine

import (
	"context"
	"fmt"

	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/reqerr"
	"github.com/redlatch/redlatch/internal/session"
)

// A release tells Unlock whether Redis still had the lock. A local hand-off sends no release, so
// Unlock verifies it afterwards: it reads the owner's field while the next holder is already
// working. Unlock then returns the same results as after a release. A loss needs a reply that shows
// it, so a slow or frozen server only leaves the call unconfirmed.
//
// The read does not take the request lock, which would limit the lock to one holder per round trip.
// So the requests of later holders, who have the same name in Redis, can overtake the read:
//
//   - A release, a hand-off script or a Detach removes the owner for a good reason. If that request
//     does not find the owner either, it counts a loss in ownerState.lossCountByMode.
//   - A new grant brings a missing owner back. The hold before it has then been released, or was
//     found lost, which markHoldsLostLocked also counts.

// recordLocalHandOffLocked records that Unlock has given the lock to a waiter without a request.
func (u *unlockCall) recordLocalHandOffLocked() {
	u.setStateIfReleasing(stateHandedOffLocally)
	u.firstHoldRequestsAtHandOff = u.ownerState.firstHoldRequestCount
	u.ownerState.unlocksVerifyingHandOff++
}

// verifyLocalHandOffInRedis asks Redis whether it still has the lock, after Unlock has given the
// lock to a waiter without a request. It returns the outcome of Unlock. If Redis has lost the lock,
// it also ends the new holder's hold.
func (u *unlockCall) verifyLocalHandOffInRedis() unlockResult {
	e, l := u.hold.lock.Engine, u.hold.lock
	field := l.OwnerHashField(u.ownerState.owner())
	read := luacall.InspectFields(l.Kind.Inspect(l.Key), field)
	var state luacall.State
	// Ignore Retry's context: u.requestCtx already outlives a cancellation by a grace period.
	err := e.session.RunWithRetries(&u.requestCtx, reqerr.Retryable, func(context.Context) (err error) {
		state, _, err = session.RunScriptReturningNode(&u.requestCtx, e.session, e.session.Timeouts.Release, read)
		return err
	})
	e.mu.Lock()
	defer e.mu.Unlock()
	why := errHolderGone
	if err == nil && l.Kind.Count(state, field) == 0 {
		why = causeOfLoss(state)
		err = u.markLostUnlessReleasedRelocking(why)
	}
	switch {
	case u.lockLostDuringCallLocked():
		return unlockResult{unlockStage: unlockDone, errForCaller: e.explainLoss(why)}
	case err != nil:
		err = fmt.Errorf("the server did not confirm the release after a hand-off: %w", reqerr.ToCallerError(err))
		return unlockResult{unlockStage: unlockUnconfirmed, errForCaller: err}
	default:
		return unlockResult{unlockStage: unlockDone}
	}
}

// markLostUnlessReleasedRelocking marks the owner's holds as lost, after Redis has not shown the
// owner following a hand-off without a request. A later holder may simply have released the lock,
// and then the function does nothing. To know that, it first waits for the outcome of the owner's
// requests. It returns an error if that outcome does not arrive in time.
func (u *unlockCall) markLostUnlessReleasedRelocking(cause error) error {
	o := u.ownerState
	if err := o.takeRequestLockRelocking(&u.requestCtx); err != nil {
		return err
	}
	defer o.releaseRequestLockLocked()
	if o.firstHoldRequestCount != u.firstHoldRequestsAtHandOff || o.leaseLedger.MayHaveCount(lease.Exclusive, 0) {
		return nil
	}
	if !u.lockLostDuringCallLocked() { // count the loss once, or 256 calls would overflow the 8-bit counter
		o.lossCountByMode[lease.Exclusive]++
	}
	o.lock.Engine.markAllHoldsLostLocked(o, cause)
	return nil
}
