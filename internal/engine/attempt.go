package engine

import (
	"fmt"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/belief"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/wait"
	"github.com/redlatch/redlatch/lua"
)

// Attempt is part of wait.Call. It asks the server for the lock at most once.
func (a *acquisition) Attempt() (o wait.Outcome) {
	err := a.engine.withSettledSlot(a.waiter.Context(), a.holding, func() {
		var ready bool
		if o, ready = a.readyLocked(); ready { // a waiter behind others needs no stack for a request
			o = a.askRelocking()
		}
	})
	if err != nil {
		return wait.Failure(a.whyNoSlot(err))
	}
	if a.crowded {
		a.crowded = false
		return a.afterSweep(o)
	}
	return o
}

// whyNoSlot is the error of a call that did not get the slot. If the call has ended, the request
// before it still gets a moment: one that was only just sent is no outage.
func (a *acquisition) whyNoSlot(outage error) error {
	if a.waiter.Context().Err() == nil || a.engine.withSettledSlot(&a.waiter.Limit, a.holding, func() {}) != nil {
		return outage
	}
	return a.waiter.Ended()
}

// askRelocking needs the slot.
func (a *acquisition) askRelocking() wait.Outcome {
	if blocking, reason := a.blockedByLocked(); blocking != nil {
		var err error
		a.engine.mu.Without(func() { err = a.checkReentry(blocking, reason) })
		if err != nil {
			return wait.Failure(err)
		}
		return wait.Outcome{Result: wait.Again}
	}
	held, c := a.beginEntryLocked()
	return a.requestRelocking(&c, held)
}

// readyLocked says whether the call must ask the server now. If not, o is the outcome.
func (a *acquisition) readyLocked() (o wait.Outcome, ready bool) {
	if a.hold = a.collectLocked(); a.hold != nil { // the hand-off had the slot
		return wait.Outcome{Result: wait.Done}, false
	}
	if a.holding.inDoubt() { // the hand-off brought a hold that was lost, which must be settled first
		return wait.Outcome{Result: wait.Again}, false
	}
	return a.waiter.AdmitLocked()
}

// checkReentry returns fault.ErrReentry if the owner's own hold prevents this acquisition, because
// then the call would wait for ever. It asks the server first, since that hold may be gone. Needs
// the slot.
func (a *acquisition) checkReentry(blocking *Hold, reason string) error {
	e, h := a.engine, a.holding
	state, err := session.Call(&a.waiter.Limit, e.session, blocking.lock.Kind.Inspect(h.lock.Key))
	if err != nil {
		return err
	}
	kind, owner := blocking.lock.Kind, h.owner().String()
	if kind.Count(state, kind.Field(owner)) > 0 && e.checkKind(blocking.lock, state) == nil {
		return fmt.Errorf("%w: owner %s %s", fault.ErrReentry, owner, reason)
	}
	e.mu.Lock()
	e.loseLocked(h, errHolderGone)
	e.mu.Unlock()
	return nil
}

// blockedByLocked is a hold of the owner that prevents this acquisition: any hold, if the lock is
// non-reentrant, or a read hold, if the owner wants to write and has no write hold. Reading also
// excludes writing with a minimum hold, whichever comes first.
func (a *acquisition) blockedByLocked() (blocking *Hold, reason string) {
	holds := a.holding.holds
	switch {
	case len(holds) == 0:
		return nil, ""
	case a.lock.Kind.Mode == belief.Shared && a.engine.now() < a.holding.keepUntil:
		return holds[0], "writes with a minimum hold, under which it can't read"
	case a.terms.MinHold > 0 && a.holding.countLocked(belief.Shared) > 0:
		return holds[0], "also reads, so it can't write with a minimum hold"
	case a.lock.NonReentrant:
		return holds[0], "holds it already, and the lock was made NonReentrant"
	case a.lock.Kind.Mode == belief.Exclusive && a.holding.countLocked(belief.Exclusive) == 0:
		return holds[0], "holds its read side, which would have to be released first"
	default:
		return nil, ""
	}
}

// beginEntryLocked begins the request that takes or enters the lock. held is how many holds there
// are.
func (a *acquisition) beginEntryLocked() (held int, c change) {
	h, kind := a.holding, a.lock.Kind
	now := a.engine.now()
	held = h.countLocked(kind.Mode)
	c = a.beginGrantLocked(now, held+1, h.leaseAfterEntryLocked(now, kind, a.lease()))
	if a.waiter.Queued() && c.aliveFor > 0 {
		h.aliveFor = c.aliveFor
	}
	return held, c
}

// beginGrantLocked begins the request that can bring the call its hold. A minimum hold is part of
// the lease, so that the lock is kept also when nobody releases it.
func (a *acquisition) beginGrantLocked(now time.Duration, count int, lease time.Duration) change {
	e, h := a.engine, a.holding
	c := e.beginChangeLocked(now, h, a.lock, count, max(lease, a.terms.MinHold))
	c.aliveFor = a.lock.order().aliveForLocked(a)
	c.setNoteLocked(a.terms.Note)
	return c
}

// leaseAfterEntryLocked is the lease that an acquisition must set when it asks for the lease own.
// It can be longer than that, because of the owner's other holds.
func (h *holding) leaseAfterEntryLocked(now time.Duration, kind *kinds.Kind, own time.Duration) time.Duration {
	switch {
	case kind.Mode == belief.Shared:
		return max(own, h.leaseLeftLocked(belief.Shared, now, nil))
	case kind.AddsLease && h.countLocked(belief.Exclusive) > 0:
		left := h.record.Until(belief.Exclusive) - now
		if h.countLocked(belief.Shared) > 0 {
			left = max(left, h.record.Until(belief.Shared)-now)
		}
		return min(own+max(left, 0), config.MaxLease)
	case kind.KeepsLease:
		return max(own, h.record.Until(belief.Exclusive)-now)
	default:
		return own
	}
}

// requestRelocking sends the request that has begun, and applies its answer. If the owner has holds
// in some mode, a refusal means that they are gone.
func (a *acquisition) requestRelocking(c *change, held int) wait.Outcome {
	e, nested := a.engine, len(a.holding.holds) > 0
	var answer lua.Grant
	var err, unwanted error
	var terms lua.LineTerms
	if !nested {
		terms = a.waiter.InLineLocked(c.sent)
	}
	e.mu.Without(func() {
		answer, err = a.sendAcquire(c, held, nested, &terms)
		if err == nil && answer.Acquired {
			unwanted = a.waiter.Unwanted()
		}
	})
	answer, err = a.lock.busyIfString(answer, err, nested)
	granted := err == nil && answer.Acquired
	c.concludeLocked(err, granted)
	switch {
	case granted:
		return a.grantLocked(c, answer, unwanted)
	case err != nil:
		return wait.Failure(err)
	case nested:
		e.loseLocked(a.holding, errHolderGone)
		return wait.Outcome{Result: wait.Again}
	default:
		a.head, a.crowded = answer.Next, answer.Crowded
		return wait.Outcome{Result: wait.Busy, TTL: answer.TTL, Sent: c.sent, Place: answer.Place}
	}
}

// sendAcquire takes a lock that the owner does not hold, or enters it once more.
func (a *acquisition) sendAcquire(c *change, held int, nested bool, terms *lua.LineTerms) (lua.Grant, error) {
	s, target := a.engine.session, c.target()
	target.Enqueue, target.Nested, target.Buffer = a.waiter.Queued(), nested, &a.buffer
	if terms.Channel = target.Channel; a.lock.Kind.HasReaders {
		terms.Channel = a.Channel()
	}
	if held > 0 {
		return s.Commit(&a.waiter.Limit, s.Timeouts.Grant, noted(c, a.lock.Kind.Reenter(target, held+1, true)))
	}
	call := lua.InLine(&a.buffer, a.lock.Kind.Acquire(target), terms)
	return s.Commit(&a.waiter.Limit, s.Timeouts.Grant, noted(c, call))
}

// grantLocked makes the hold of a grant, or gives the grant back if it is not wanted.
func (a *acquisition) grantLocked(c *change, answer lua.Grant, unwanted error) wait.Outcome {
	e, h := a.engine, a.holding
	hold := a.newHold(c.sent, answer)
	now := e.now() // last, since the caller's context and the mutex can take long
	a.answer, h.aliveFor = now-c.sent, 0
	a.waiter.GrantedLocked()
	if unwanted == nil {
		if len(h.holds) == 0 {
			h.turnBegan, h.handOffs = now, 0
		}
		unwanted = a.addHoldLocked(hold, now)
	}
	if unwanted != nil {
		e.releaseLaterLocked(h, a.lock, nil)
		return wait.Failure(unwanted)
	}
	a.hold = hold
	a.waiter.LeaveLocked(nil)
	return wait.Outcome{Result: wait.Done}
}

func (a *acquisition) newHold(sent time.Duration, answer lua.Grant) *Hold {
	return a.holding.newHold(a.caller, a.lock, &a.terms, sent, answer)
}

// addHoldLocked is Engine.addHoldLocked for a waiter.
func (a *acquisition) addHoldLocked(hold *Hold, now time.Duration) error {
	if err := a.engine.addHoldLocked(hold, &a.terms, now); err != nil {
		return err
	}
	a.waiter.GotLocked(&hold.holding.waiters, now)
	return nil
}
