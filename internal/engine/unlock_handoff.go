package engine

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/wait"
	"github.com/redlatch/redlatch/lua"
)

// offerToLocked returns the waiter that gets the lock of h, and takes the waiter's request slot. It
// returns nil if h may not hand the lock off now, or that waiter can't take it. next is the thread
// whose turn it is, where Redis keeps the order. endOfferLocked must follow.
func (e *Engine) beginHandOffLocked(l *Lock, o *ownerState, next int64) *acquisition {
	first := e.waiters.FirstLocked(l.waitKey(next))
	if first == nil || l.Kind.HandOff == nil || len(o.holds) > 0 || o.inDoubt() || e.now() < o.keepUntil ||
		!e.mayHandOffLocked(l, o) {
		return nil
	}
	if first.StateLocked() != wait.StateWaiting {
		return nil // after a forced release, this client can have two holders that both hand off
	}
	if to := first.Call.ownerState; len(to.holds) > 0 || to.inDoubt() || !to.tryRequestLockLocked() {
		return nil // it is about to enter what it holds, or is in doubt, or is asking the server itself
	}
	first.BeginHandOffLocked()
	return first.Call
}

// mayHandOffLocked says whether one more hand-off is within its bounds.
func (e *Engine) mayHandOffLocked(l *Lock, o *ownerState) bool {
	if l.Spin != nil && e.waiters.OthersWaitLocked(l.Key) {
		return false // those who poll find the lock only while it is free
	}
	return e.cfg.HandOffLimit > 0 && l.order().turnGoesOnLocked(e, o)
}

// passLocked gives the lock to the waiter that was offered it, without a request: for the server,
// the owner stays the same. So the hold count, the lease and the trust stay, too. It needs the
// request slots of both. It ends the offer, or returns false if the lock can't pass like this.
//
// The new owner has the thread id of the old one, and one pass more. refHoldingLocked gives a call
// with the old number of passes another thread id. So nobody who still has the old owner, or a
// context of the old hold, can enter the new hold.
func (e *Engine) passLocked(last *Hold, to *acquisition) (passed bool) {
	o, now := last.ownerState, e.now()
	if !canPassLocked(now, last, to) {
		return false
	}
	hold := to.newHold(now, lua.Grant{})
	hold.ownerState, hold.passes = o, o.passes+1
	hold.LeaseSet, hold.Lease = last.LeaseSet, last.Lease
	if !to.acceptLocked(hold, now) {
		return false
	}
	e.checkSoonLocked(o)
	o.passes++
	o.handOffs++
	to.endHandOffLocked()
	return true
}

func canPassLocked(now clock.Instant, last *Hold, to *acquisition) bool {
	o, mode, cfg := last.ownerState, last.mode(), last.lock.Engine.cfg
	switch {
	case !last.lock.Kind.Passes, o.passes >= ownership.MaxPasses:
		return false
	case !o.fresh, !to.params.Fresh, o.users > 1: // another call may use one of the two owners
		return false
	case o.noted, to.params.Note != "": // the note in Redis must change
		return false
	case o.lease != cfg.LockWatchdogTimeout, last.renewUntil != 0, to.params.Lease != 0, to.params.MaxHold != 0, to.params.MinHold != 0:
		return false // both must have the usual lease
	default:
		return o.record.Has(mode, 1) && lifetime.EnoughToPass(cfg, o.record.ValidUntil(mode).Sub(now))
	}
}

// acceptLocked makes the hold that a hand-off has brought live, before the waiter's call goes on.
// It returns false if the hold can't be trusted any more.
func (a *acquisition) acceptLocked(hold *Hold, now clock.Instant) bool {
	if a.addHoldLocked(hold, now) != nil {
		return false
	}
	a.handedOff = hold
	a.engine.session.Events.Report(hold.Event(hold, event.HandedOff, time.Since(a.began), nil))
	return true
}

// collectLocked returns the hold that a hand-off has brought, unless it was lost since: a new
// master may not have it. Nobody unlocks a lost one, so the resolver releases what the server may
// still have of it.
func (a *acquisition) collectLocked() *Hold {
	if !a.waiter.CollectLocked() {
		return nil
	}
	hold := a.handedOff
	a.handedOff = nil
	if hold.Why != nil {
		a.engine.rollBackLocked(hold)
		return nil
	}
	a.params.Owner = hold.Owner() // the lock may have kept its last owner's thread id
	return hold
}

// endOfferLocked lets a waiter go on after offerToLocked, with the lock or without.
func (a *acquisition) endHandOffLocked() {
	a.waiter.EndHandOffLocked(a.handedOff != nil)
	a.ownerState.releaseRequestLockLocked()
}

// handOffRelocking gives the lock to a waiter by one request, which makes both changes. It needs
// the request slots of both, and ends the offer. If done is false, nothing has changed, and the
// caller must still release the lock.
func (e *Engine) handOffRelocking(ctx context.Context, from, to *change, w *acquisition) (done bool) {
	var result lua.Grant
	var err error
	e.mu.Without(func() {
		target := from.target()
		target.Lease, target.Wait = to.lease, to.aliveFor
		call := notedHandOff(from, to, from.lock.Kind.HandOff(target, to.target().Field))
		t := &e.session.Timeouts // Unlock keeps half of Rest, to settle a hand-off that fails
		result, err = e.session.Commit(ctx, min(t.HandOff, t.Command-t.Rest/2), session.Update, call)
	})
	granted := err == nil && result.Acquired
	from.concludeLocked(err, granted)
	to.request = from.request // one request for both owners
	to.concludeLocked(err, granted)
	if granted {
		w.ownerState.aliveFor = 0
		w.ownerState.turnBegan, w.ownerState.handOffs = from.ownerState.turnBegan, from.ownerState.handOffs+1
		if hold := w.newHold(to.sent, result); w.waiter.StateLocked() == wait.StateGone || !w.acceptLocked(hold, e.now()) {
			e.releaseLaterLocked(w.ownerState, w.lock, nil) // the waiter has left, or the hold came too late
		}
	}
	w.endHandOffLocked()
	return granted || err != nil && !fault.RanNothing(err) // after such an error, both owners are in doubt
}
