package engine

import (
	"context"
	"fmt"
	"slices"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/lua"
)

// unlockProgress is how far the calls of Unlock have got with a hold.
type unlockProgress uint8

const (
	progressNone        unlockProgress = iota
	progressRunning                    // a call of Unlock is running
	progressUnconfirmed                // Unlock has returned, and the server had not confirmed the release
	progressDone                       // Unlock has returned, and nothing is left to do
	progressStopping                   // Close has cancelled the hold, and its work may still run
)

// unlockCall is one call of Unlock.
type unlockCall struct {
	hold       *Hold
	ownerState *ownerState // the owner's present holding, which a lost hold may not point to
	state      unlockState
	claim      lockClaim // none for a call that is repeating
	requests   session.CallContext
	buffer     lua.Buffer
	ctxWasLive bool  // the caller's context had not ended before the call
	losses     uint8 // holding.losses of the hold's mode when the call began
}

// unlockState is how far a call of Unlock is. The package comment has a drawing.
type unlockState uint8

const (
	stateReleasing  unlockState = iota // the call has ended a live hold, and has no proof of its release yet
	statePassedOn                      // another call has the lock now, without a request
	stateConfirmed                     // the call's request has released the owner's last hold of the mode
	stateCleaningUp                    // the hold was lost: the call releases it in case the server still has it
	stateRepeating                     // the call waits for the release of an earlier call
)

// advance is the only writer of the state after the beginning.
func (u *unlockCall) advance(to unlockState) {
	if u.state == stateReleasing {
		u.state = to
	}
}

// Unlock releases this hold, once.
func (h *Hold) Unlock(ctx context.Context) error {
	e, began := h.lock.Engine, h.lock.Engine.now()
	u := &unlockCall{hold: h, ctxWasLive: ctx.Err() == nil} // asked first, since the work's context ends with the hold
	h.section.End()
	nested, err := u.begin(began)
	if err != nil {
		return err
	}
	left := progressDone
	defer func() { u.end(left) }()
	live := u.state == stateReleasing
	unconfirmedErr, err := u.run(ctx)
	if unconfirmedErr != nil {
		left, err = progressUnconfirmed, notConfirmed(err, unconfirmedErr)
	}
	if !nested { // logged after the release, since the log is a caller's code
		e.sharedHold.Do(func() {
			e.session.Log.Warn("a hold was released before one that was entered later with the same owner; if several "+
				"goroutines use the context of one hold, they do not exclude each other: give each its own by "+
				"redlatch.WithoutOwner; other such cases are not logged", "lock", h.lock.Name, "owner", h.Owner())
		})
	}
	if live {
		h.ReportRelease(h, began, u.state == statePassedOn, err)
	}
	return err
}

// begin admits the call, ends the hold, and claims the request slot. The hold ends first, because
// no renewal may be sent after the release. nested is false if a later exclusive hold of the same
// owner is still live. Unless there is an error, run and end must follow.
func (u *unlockCall) begin(now clock.Instant) (nested bool, err error) {
	mu := u.hold.lock.Engine.mu
	mu.Lock()
	defer mu.Unlock()
	return u.beginLocked(now)
}

func (u *unlockCall) beginLocked(now clock.Instant) (nested bool, err error) {
	h, e := u.hold, u.hold.lock.Engine
	if h.unlock == progressRunning || h.unlock == progressDone {
		return false, fault.ErrReleased
	}
	if err := e.session.AdmitLocked(); err != nil {
		h.unlockClosedLocked()
		return false, err
	}
	before := h.unlock
	u.ownerState, h.unlock = h.refOwnerLocked(), progressRunning
	if before == progressUnconfirmed {
		u.state = stateRepeating
		return true, nil
	}
	e.loseExpiredLocked(h.ownerState, now)
	nested = h.Why != nil || !h.hasLaterWriterLocked()
	if !h.endLocked() {
		u.state = stateCleaningUp
	}
	u.losses, u.claim = u.ownerState.losses[h.mode()], u.ownerState.claimRequestLockLocked()
	return nested, nil
}

// hasLaterWriterLocked says whether the owner has entered the lock exclusively after this live
// hold. Later readers are no sign of a mistake: they are a downgrade, or read side by side.
func (h *Hold) hasLaterWriterLocked() bool {
	for _, later := range slices.Backward(h.ownerState.holds) {
		if later == h {
			break
		}
		if later.mode() == lease.Exclusive {
			return true
		}
	}
	return false
}

// refHoldingLocked returns the holding in which the hold is released. The owner can have another
// holding by now, while the lease of a lost hold goes on.
func (h *Hold) refOwnerLocked() *ownerState {
	if h.Why == nil {
		h.ownerState.users++
		return h.ownerState
	}
	present := h.lock.Engine.refThreadLocked(h.lock, h.Owner())
	present.lastLeaseEnd = max(present.lastLeaseEnd, h.ownerState.lastLeaseEnd)
	if len(present.holds) == 0 {
		present.keepUntil = max(present.keepUntil, h.ownerState.keepUntil)
	}
	return present
}

// end ends the call, and records how far the release has got.
func (u *unlockCall) end(left unlockProgress) {
	e := u.hold.lock.Engine
	e.mu.Lock()
	defer e.mu.Unlock()
	u.hold.unlock = left
	e.unrefOwnerLocked(u.ownerState)
	e.session.FinishLocked()
}

// run releases the hold on the server, and waits for the confirmation. unsettled is the cause if
// none has come in time.
func (u *unlockCall) run(ctx context.Context) (unconfirmedErr, err error) {
	h, e := u.hold, u.hold.lock.Engine
	h.EndWork() // also of a lost hold: the watchdog could get to the caller's context after the call
	if u.state == stateReleasing {
		after, end := lifetime.AfterWork(ctx, h.Caller, u.ctxWasLive)
		defer end()
		ctx = after
	}
	u.requests = e.session.NewReleaseContext(ctx)
	defer u.requests.End()
	var result releaseReply
	if u.state != stateRepeating && u.releaseOrHandOff(&result) {
		err = u.followUp(&result)
	}
	if u.state == statePassedOn { // the holding's further requests belong to the next hold
		return nil, nil
	}
	return u.awaitOutcome(&u.requests, err)
}

// awaitOutcome waits for the resolver, if that has work. release is the error of the request.
func (u *unlockCall) awaitOutcome(ctx context.Context, release error) (unconfirmedErr, err error) {
	h, e, err := u.hold, u.hold.lock.Engine, release
	if loss := h.Loss(); loss != nil { // begin has made sure that the loss does not change any more
		err = lifetime.OfRelease(loss, err)
	}
	unconfirmedErr = e.awaitResolved(ctx, u.ownerState)
	if err == nil && u.state == stateReleasing && u.sawLoss() {
		err = errHolderGone
	}
	return unconfirmedErr, e.explain(err)
}

// notConfirmed adds to the error of a release, if there is one, that the server has not replied.
func notConfirmed(err, unconfirmedErr error) error {
	unconfirmedErr = fault.Unconfirmed(unconfirmedErr)
	if err != nil {
		return fmt.Errorf("%w (%w)", err, unconfirmedErr)
	}
	return unconfirmedErr
}

// sawLossLocked reports whether a reply has shown, since the call began, that the server lacks the
// owner's holds of this mode. This call's hold had ended by then, so it was not marked as lost. A
// hold count of 0 in the record is no proof of a release then.
func (u *unlockCall) sawLossLocked() bool { return u.ownerState.losses[u.hold.mode()] != u.losses }

func (u *unlockCall) sawLoss() bool {
	mu := u.hold.lock.Engine.mu
	mu.Lock()
	defer mu.Unlock()
	return u.sawLossLocked()
}
