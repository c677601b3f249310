package engine

import (
	"fmt"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/wait"
	"github.com/redlatch/redlatch/lua"
)

// Attempt is part of wait.Call. It sends at most one request for the lock.
func (a *acquisition) Attempt() wait.Outcome {
	outcome, lockErr := a.tryAcquire()
	switch {
	case lockErr != nil:
		return wait.Failure(a.requestLockError(lockErr))
	case a.crowded:
		a.crowded = false
		return a.afterSweep(outcome)
	default:
		return outcome
	}
}

// tryAcquire is the part of an attempt that has the owner's request slot. If the reply to an
// earlier attempt was lost, it first waits until the resolver has undone that attempt.
func (a *acquisition) tryAcquire() (outcome wait.Outcome, lockErr error) {
	e, o := a.engine, a.ownerState
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := o.takeRequestLockRelocking(a.waiter.Context()); err != nil {
		return outcome, err
	}
	defer o.releaseRequestLockLocked()
	outcome, ready := a.readyLocked()
	if !ready { // so a waiter behind others never needs the stack of a request
		return outcome, nil
	}
	if blocking, reason := a.blockedByLocked(); blocking != nil {
		return a.checkReentryRelocking(blocking, reason), nil
	}
	return a.requestRelocking(), nil
}

// requestRelocking sends the request for the lock, and applies the reply. It needs the request
// slot.
//
// If the reply is lost, the attempt fails, and concludeLocked marks the owner as in doubt. The
// resolver then keeps the request from running late, and releases the lock if it was granted.
func (a *acquisition) requestRelocking() wait.Outcome {
	nested := len(a.ownerState.holds) > 0
	aliveBefore := a.ownerState.aliveFor
	c := a.beginEntryLocked()
	grant, unwanted, err := a.sendRelocking(&c, nested)
	if err != nil && conn.NotSent(err) { // so the owner has not joined the fair queue
		a.ownerState.aliveFor = aliveBefore
	}
	grant, err = a.lock.busyIfString(grant, err, nested)
	granted := err == nil && grant.Acquired
	c.concludeLocked(err, granted)
	switch {
	case granted:
		return a.grantLocked(&c, grant, unwanted)
	case err != nil:
		return wait.Failure(err)
	case nested: // the server would not turn a holder away, so the owner's holds are gone
		a.engine.loseLocked(a.ownerState, errHolderGone)
		return wait.Outcome{Result: wait.Again}
	default:
		a.head, a.crowded = grant.Next, grant.Crowded
		return wait.Outcome{Result: wait.Busy, TTL: grant.TTL, Sent: c.sent, Place: grant.Place}
	}
}

// sendRelocking runs the script that takes or re-enters the lock, without the mutex. nested says
// that the owner has holds in some mode. unwanted is set if the lock was granted after the caller's
// context had ended, or after the client had begun to close.
func (a *acquisition) sendRelocking(c *change, nested bool) (grant lua.Grant, unwanted, err error) {
	var line lua.LineTerms
	write := session.Update
	if !nested {
		write, line = session.NewGrant, a.waiter.ListParamsLocked(c.sent)
	}
	s := a.engine.session
	defer s.Mu.Lock()
	s.Mu.Unlock()
	grant, err = s.Commit(&a.waiter.Requests, s.Timeouts.Grant, write, a.acquireCall(c, nested, &line))
	if err == nil && grant.Acquired {
		unwanted = a.waiter.CallerErr() // calls the caller's context, which may need the mutex
	}
	return grant, unwanted, err
}

// acquireCall builds the script call for a first hold or a re-entry.
func (a *acquisition) acquireCall(c *change, nested bool, line *lua.LineTerms) lua.Call[lua.Grant] {
	target := c.target()
	target.Enqueue, target.Nested, target.Buffer = a.waiter.Queued(), nested, &a.buffer
	if c.count > 1 {
		return noted(c, a.lock.Kind.Reenter(target, c.count, true))
	}
	if line.Channel = target.Channel; a.lock.Kind.HasReaders {
		line.Channel = a.Channel()
	}
	return noted(c, lua.InLine(&a.buffer, a.lock.Kind.Acquire(target), line))
}

// whyNoSlot returns the error of a call that did not get the request slot. If the call has ended,
// the owner's earlier request still gets session.Overrun for its reply: a request that was only
// just sent is no sign of an outage.
func (a *acquisition) requestLockError(outage error) error {
	if a.waiter.Context().Err() == nil || !a.requestLockBecomesFree() {
		return outage
	}
	return a.waiter.Err()
}

func (a *acquisition) requestLockBecomesFree() bool {
	a.engine.mu.Lock()
	defer a.engine.mu.Unlock()
	if a.ownerState.takeRequestLockRelocking(&a.waiter.Requests) != nil {
		return false
	}
	a.ownerState.releaseRequestLockLocked()
	return true
}

// readyLocked reports whether the call must send a request now. If not, o is the attempt's outcome.
func (a *acquisition) readyLocked() (outcome wait.Outcome, ready bool) {
	if a.hold = a.collectLocked(); a.hold != nil { // a hand-off has delivered the lock meanwhile
		return wait.Outcome{Result: wait.Done}, false
	}
	if a.ownerState.inDoubt() { // a hand-off delivered a hold that was lost; the resolver releases it first
		return wait.Outcome{Result: wait.Again}, false
	}
	return a.waiter.AdmitLocked()
}

// checkReentryRelocking fails with fault.ErrReentry if the owner's own hold blocks this
// acquisition, because the call would wait for ever. It reads the lock first, since the server may
// have lost that hold. It needs the request slot.
func (a *acquisition) checkReentryRelocking(blocking *Hold, reason string) wait.Outcome {
	e, o, kind := a.engine, a.ownerState, blocking.lock.Kind
	var state lua.State
	var err error
	e.mu.Without(func() { state, err = session.Call(&a.waiter.Requests, e.session, kind.Inspect(o.lock.Key)) })
	if err != nil {
		return wait.Failure(err)
	}
	if owner := o.owner().String(); kind.Count(state, kind.Field(owner)) > 0 && e.checkKind(blocking.lock, state) == nil {
		return wait.Failure(fmt.Errorf("%w: owner %s %s", fault.ErrReentry, owner, reason))
	}
	e.loseLocked(o, errHolderGone)
	return wait.Outcome{Result: wait.Again}
}

// blockedByLocked is a hold of the owner that prevents this acquisition: any hold, if the lock is
// non-reentrant, or a read hold, if the owner wants to write and has no write hold. Reading also
// excludes writing with a minimum hold, whichever comes first.
func (a *acquisition) blockedByLocked() (blocking *Hold, reason string) {
	holds := a.ownerState.holds
	switch {
	case len(holds) == 0:
		return nil, ""
	case a.lock.Kind.Mode == lease.Shared && a.engine.now() < a.ownerState.keepUntil:
		return holds[0], "writes with a minimum hold, under which it can't read"
	case a.params.MinHold > 0 && a.ownerState.countLocked(lease.Shared) > 0:
		return holds[0], "also reads, so it can't write with a minimum hold"
	case a.lock.NonReentrant:
		return holds[0], "holds it already, and the lock was made NonReentrant"
	case a.lock.Kind.Mode == lease.Exclusive && a.ownerState.countLocked(lease.Exclusive) == 0:
		return holds[0], "holds its read side, which would have to be released first"
	default:
		return nil, ""
	}
}

// beginEntryLocked begins the request that raises the owner's hold count by one.
func (a *acquisition) beginEntryLocked() change {
	o, kind := a.ownerState, a.lock.Kind
	now := a.engine.now()
	c := a.beginGrantLocked(now, o.countLocked(kind.Mode)+1, o.leaseAfterEntryLocked(now, kind, a.lease()))
	if a.waiter.Queued() && c.aliveFor > 0 {
		o.aliveFor = c.aliveFor
	}
	return c
}

// beginGrantLocked begins the request that can bring the call its hold. A minimum hold is part of
// the lease, so that the lock is kept also when nobody releases it.
func (a *acquisition) beginGrantLocked(now clock.Instant, count int, lease time.Duration) change {
	e, o := a.engine, a.ownerState
	c := e.beginChangeLocked(now, o, a.lock, count, max(lease, a.params.MinHold))
	c.aliveFor = a.lock.order().aliveForLocked(a)
	c.setNoteLocked(a.params.Note)
	return c
}

// leaseAfterEntryLocked returns the lease that an acquisition must set, if its caller wants the
// lease own. The owner's other holds can need a longer lease.
func (o *ownerState) leaseAfterEntryLocked(now clock.Instant, kind *kinds.Kind, own time.Duration) time.Duration {
	switch {
	case kind.Mode == lease.Shared:
		return max(own, o.leaseLeftLocked(lease.Shared, now, nil))
	case kind.AddsLease && o.countLocked(lease.Exclusive) > 0:
		left := o.record.ValidUntil(lease.Exclusive).Sub(now)
		if o.countLocked(lease.Shared) > 0 {
			left = max(left, o.record.ValidUntil(lease.Shared).Sub(now))
		}
		return min(max(left, 0)+own, config.MaxLease)
	case kind.KeepsLease:
		return max(own, o.record.ValidUntil(lease.Exclusive).Sub(now))
	default:
		return own
	}
}

// grantLocked turns a grant into a live hold. If the grant is unwanted or has come after its
// validity, the resolver releases the lock instead.
func (a *acquisition) grantLocked(c *change, grant lua.Grant, unwanted error) wait.Outcome {
	e, o := a.engine, a.ownerState
	hold := a.newHold(c.sent, grant)
	now := e.now() // last, since the caller's context and the mutex can take long
	a.roundTrip, o.aliveFor = now.Sub(c.sent), 0
	a.waiter.LeaveListLocked()
	if unwanted == nil {
		if len(o.holds) == 0 {
			o.turnBegan, o.handOffs = now, 0
		}
		unwanted = a.addHoldLocked(hold, now)
	}
	if unwanted != nil {
		e.releaseLaterLocked(o, a.lock, nil)
		return wait.Failure(unwanted)
	}
	a.hold = hold
	a.waiter.LeaveLocked(nil)
	return wait.Outcome{Result: wait.Done}
}

func (a *acquisition) newHold(sent clock.Instant, grant lua.Grant) *Hold {
	return a.ownerState.newHold(a.caller, a.lock, &a.params, sent, grant)
}

// addHoldLocked makes a hold live, and tells the wait queue that this client has the lock.
func (a *acquisition) addHoldLocked(hold *Hold, now clock.Instant) error {
	if err := a.engine.addHoldLocked(hold, &a.params, now); err != nil {
		return err
	}
	a.waiter.SetHolderLocked(&hold.ownerState.waiters, now)
	return nil
}
