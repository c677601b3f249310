package engine

import (
	"context"
	"fmt"
	"slices"

	"github.com/redlatch/redlatch/internal/belief"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/lua"
)

// unlockProgress is how far the calls of Unlock have got with a hold.
type unlockProgress uint8

const (
	notUnlocked unlockProgress = iota
	unlockRuns                 // a call of Unlock is running
	unconfirmed                // Unlock has returned, and the server had not confirmed the release
	unlocked                   // Unlock has returned, and nothing is left to do
	stopping                   // Close has cancelled the hold, and its work may still run
)

// unlockCall is one call of Unlock.
type unlockCall struct {
	hold    *Hold
	holding *holding // the owner's present holding, which a lost hold may not point to
	state   unlockState
	slot    slotClaim // none for a call that is repeating
	limit   session.CallLimit
	buffer  lua.Buffer
	hasTime bool  // the caller's context had not ended before the call
	losses  uint8 // holding.losses of the hold's mode when the call began
}

// unlockState is how far a call of Unlock is. The package comment has a drawing.
type unlockState uint8

const (
	releasing  unlockState = iota // the call has ended a live hold, and has no proof of its release yet
	passedOn                      // another call has the lock now, without a request
	confirmed                     // the call's request has released the owner's last hold of the mode
	cleaningUp                    // the hold was lost: the call releases it in case the server still has it
	repeating                     // the call waits for the release of an earlier call
)

// advance is the only writer of the state after the beginning.
func (u *unlockCall) advance(to unlockState) {
	if u.state == releasing {
		u.state = to
	}
}

// Unlock releases this hold, once.
func (h *Hold) Unlock(ctx context.Context) error {
	e, began := h.lock.Engine, h.lock.Engine.now()
	u := &unlockCall{hold: h, hasTime: ctx.Err() == nil} // asked first, since the work's context ends with the hold
	h.section.End()
	nested, err := u.begin(began)
	if err != nil {
		return err
	}
	left := unlocked
	defer func() { u.end(left) }()
	live := u.state == releasing
	unsettled, err := u.run(ctx)
	if unsettled != nil {
		left, err = unconfirmed, notConfirmed(err, unsettled)
	}
	if !nested { // logged after the release, since the log is a caller's code
		e.sharedHold.Do(func() {
			e.session.Log.Warn("a hold was released before one that was entered later with the same owner; if several "+
				"goroutines use the context of one hold, they do not exclude each other: give each its own by "+
				"redlatch.WithoutOwner; other such cases are not logged", "lock", h.lock.Name, "owner", h.Owner())
		})
	}
	if live {
		h.ReportRelease(h, began, u.state == passedOn, err)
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
	if h.unlock == unlockRuns || h.unlock == unlocked {
		return false, fault.ErrReleased
	}
	if err := e.session.AdmitLocked(); err != nil {
		h.unlockClosedLocked()
		return false, err
	}
	before := h.unlock
	u.holding, h.unlock = h.refHoldingLocked(), unlockRuns
	if before == unconfirmed {
		u.state = repeating
		return true, nil
	}
	e.loseExpiredLocked(h.holding, now)
	nested = h.Why != nil || !h.hasLaterWriterLocked()
	if !h.endLocked() {
		u.state = cleaningUp
	}
	u.losses, u.slot = u.holding.losses[h.mode()], u.holding.claimSlotLocked()
	return nested, nil
}

// hasLaterWriterLocked says whether the owner has entered the lock exclusively after this live
// hold. Later readers are no sign of a mistake: they are a downgrade, or read side by side.
func (h *Hold) hasLaterWriterLocked() bool {
	for _, later := range slices.Backward(h.holding.holds) {
		if later == h {
			break
		}
		if later.mode() == belief.Exclusive {
			return true
		}
	}
	return false
}

// refHoldingLocked returns the holding in which the hold is released. The owner can have another
// holding by now, while the lease of a lost hold goes on.
func (h *Hold) refHoldingLocked() *holding {
	if h.Why == nil {
		h.holding.users++
		return h.holding
	}
	present := h.lock.Engine.refThreadLocked(h.lock, h.Owner())
	present.lastLeaseEnd = max(present.lastLeaseEnd, h.holding.lastLeaseEnd)
	if len(present.holds) == 0 {
		present.keepUntil = max(present.keepUntil, h.holding.keepUntil)
	}
	return present
}

// end ends the call, and records how far the release has got.
func (u *unlockCall) end(left unlockProgress) {
	e := u.hold.lock.Engine
	e.mu.Lock()
	defer e.mu.Unlock()
	u.hold.unlock = left
	e.unrefHoldingLocked(u.holding)
	e.session.FinishLocked()
}

// run releases the hold on the server, and waits for the confirmation. unsettled is the cause if
// none has come in time.
func (u *unlockCall) run(ctx context.Context) (unsettled, err error) {
	h, e := u.hold, u.hold.lock.Engine
	h.EndWork() // also of a lost hold: the watchdog could get to the caller's context after the call
	if u.state == releasing {
		after, end := lifetime.AfterWork(ctx, h.Caller, u.hasTime)
		defer end()
		ctx = after
	}
	u.limit = e.session.ForRelease(ctx)
	defer u.limit.End()
	var result releaseReply
	if u.state != repeating && u.releaseOrHandOff(&result) {
		err = u.followUp(&result)
	}
	if u.state == passedOn { // the holding's further requests belong to the next hold
		return nil, nil
	}
	return u.awaitOutcome(&u.limit, err)
}

// awaitOutcome waits for the resolver, if that has work. release is the error of the request.
func (u *unlockCall) awaitOutcome(limit context.Context, release error) (unsettled, err error) {
	h, e, err := u.hold, u.hold.lock.Engine, release
	if loss := h.Loss(); loss != nil { // begin has made sure that the loss does not change any more
		err = lifetime.OfRelease(loss, err)
	}
	unsettled = e.awaitSettled(limit, u.holding)
	if err == nil && u.state == releasing && u.sawLoss() {
		err = errHolderGone
	}
	return unsettled, e.explain(err)
}

// notConfirmed adds to the error of a release, if there is one, that the server has not replied.
func notConfirmed(err, unsettled error) error {
	unsettled = fault.Unconfirmed(unsettled)
	if err != nil {
		return fmt.Errorf("%w (%w)", err, unsettled)
	}
	return unsettled
}

// sawLossLocked reports whether a reply has shown, since the call began, that the server lacks the
// owner's holds of this mode. This call's hold had ended by then, so it was not marked as lost. A
// hold count of 0 in the record is no proof of a release then.
func (u *unlockCall) sawLossLocked() bool { return u.holding.losses[u.hold.mode()] != u.losses }

func (u *unlockCall) sawLoss() bool {
	mu := u.hold.lock.Engine.mu
	mu.Lock()
	defer mu.Unlock()
	return u.sawLossLocked()
}
