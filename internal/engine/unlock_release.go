package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/lua"
)

// releaseReply is the reply to a release that was sent.
type releaseReply struct {
	lua.Release
	change change
	by     *topology.Node // the master that has replied
	own    int            // this client's subscriptions among the receivers of the release's message

	overwritten bool // the key holds something else than the lock
}

// releaseOrHandOff hands the lock to the next waiter of this client, or releases it on the server.
// It returns true if result has the reply to a release. If a reply is lost, the owner is in doubt:
// the resolver repeats the release, and Unlock waits for the resolver.
func (u *unlockCall) releaseOrHandOff(result *releaseReply) (replied bool) {
	e := u.hold.lock.Engine
	e.mu.Lock()
	defer e.mu.Unlock()
	if !u.claim.awaitRelocking(&u.requests) {
		e.releaseLaterLocked(u.ownerState, u.hold.lock, fault.OfRequest(errRequestLockBusy))
		return false
	}
	defer u.ownerState.releaseRequestLockLocked()
	next, due := u.decideLocked()
	switch {
	case !due:
		return false
	case next == nil:
		return u.requestRelocking(&u.requests, result)
	}
	now := e.now()
	from, to := e.beginChangeLocked(now, u.ownerState, u.hold.lock, 0, 0), next.beginGrantLocked(now, 1, next.lease())
	if e.handOffRelocking(&u.requests, &from, &to, next) {
		return false
	}
	// The hand-off may have used most of Unlock's time. The release gets the rest.
	rest := session.WithTimeout(&u.requests, e.session.Timeouts.Rest)
	defer rest.End()
	return u.requestRelocking(rest, result)
}

// decideLocked reports whether a request is due, and returns the waiter if that request is a
// hand-off. If the lock can pass to a waiter without a request, it does so here. A lost hold is
// always released, because the server may still have it.
func (u *unlockCall) decideLocked() (next *acquisition, due bool) {
	e, l, o := u.hold.lock.Engine, u.hold.lock, u.ownerState
	if u.state == stateReleasing && !u.sawLossLocked() && o.record.Has(l.Kind.Mode, o.countLocked(l.Kind.Mode)) {
		return nil, false // the resolver or another call of the owner has released the hold already
	}
	if o.mayStillWorkLocked(l.Kind.Mode) {
		return nil, false
	}
	if len(o.holds) > 0 && o.inDoubt() { // the request in doubt can still change the other holds' lease
		e.releaseLaterLocked(o, l, nil)
		return nil, false
	}
	if thread, may := l.order().nextLocked(u); may {
		next = e.beginHandOffLocked(l, o, thread)
	}
	switch {
	case next == nil:
	case u.state == stateReleasing && e.passLocked(u.hold, next):
		u.advance(statePassedOn)
		return nil, false
	case e.session.Timeouts.HandOff > e.cfg.Timeout: // replicas could take all of Unlock's time
		next.endHandOffLocked()
		return nil, true
	}
	return next, true
}

// beginRequestLocked begins the call's own release.
func (u *unlockCall) beginRequestLocked() change {
	e, l, o := u.hold.lock.Engine, u.hold.lock, u.ownerState
	c := e.beginReleaseLocked(o, l)
	if c.count == 0 && l.order().takesTurns() {
		e.waiters.ReleasingLocked(l.waitKey(o.thread), &o.waiters, c.sent)
	}
	return c
}

// requestRelocking sends the release, and applies the reply. It needs the request slot.
func (u *unlockCall) requestRelocking(ctx context.Context, result *releaseReply) (replied bool) {
	result.change = u.beginRequestLocked()
	return u.concludeRequestLocked(result, u.sendRelocking(ctx, result))
}

// concludeRequestLocked applies the reply to a release, or its error.
func (u *unlockCall) concludeRequestLocked(result *releaseReply, err error) (replied bool) {
	e, c := u.hold.lock.Engine, &result.change
	e.releasedLocked(c, result.Release, err)
	if err == nil && result.Held && len(c.ownerState.holds) == 0 {
		e.endTurnLocked(result)
	}
	// If the hold was gone, so are the owner's older holds of the other mode. And a planned check
	// must not wait any longer: without this hold, other owners can get the lock.
	if err == nil && (!result.Held || c.count == 0 && c.ownerState.renewal.purpose == purposeCheck) {
		e.checkHoldsLocked(c.ownerState)
	}
	return err == nil
}

// sendRelocking runs the script of result.change without the mutex, and fills in the rest of
// result.
func (u *unlockCall) sendRelocking(ctx context.Context, result *releaseReply) (err error) {
	s, c := u.hold.lock.Engine.session, &result.change
	defer s.Mu.Lock()
	s.Mu.Unlock()
	result.Release, result.by, err = session.CallAndNode(ctx, s, s.Timeouts.Release, c.releaseCall(&u.buffer))
	if fault.IsOtherThing(err) { // the key holds other data now, so the lock is gone
		result.Release, result.by, result.overwritten = lua.Release{}, nil, true
		return nil
	}
	// The release of an inner hold sets the lease of the others anew, as a renewal does.
	if err == nil && result.Held && c.count > 0 {
		c.unsure = s.Confirm(ctx, result.by, c.lock.Key, c.lease) != nil
	}
	if result.Receivers > 0 {
		result.own = s.Servers.Subscribed(c.lock.Kind.Channel(c.lock.Key, ""))
	}
	return err
}

// followUp tidies a read lock after a release, guards the release against a failover, and returns
// Unlock's error. It needs neither the mutex nor the request slot.
func (u *unlockCall) followUp(result *releaseReply) error {
	e, c, kind := u.hold.lock.Engine, &result.change, u.hold.lock.Kind
	if result.Held && c.count == 0 { // other holds can be newer than a loss
		u.advance(stateConfirmed)
	}
	if kind.Tidy != nil && len(result.Hash) > 0 {
		if tidy, due := kind.Tidy(c.target(), result.Release); due {
			_, _, _ = session.CallAndNode(&u.requests, e.session, e.session.Timeouts.Rest, tidy) // if this fails, the lock ends later, by its TTL
		}
	}
	e.guardReplication(c.ownerState, c.lock, result.by, 0)
	if result.Crowded {
		c.lock.sweepReaders(&u.requests, nil)
	}
	switch {
	case result.overwritten && !c.repeats:
		return fault.ErrOverwritten
	case !result.Held && !c.repeats:
		return errHolderGone
	case result.Unpublished != "":
		return c.lock.unpublished(result.Release, c.target().Field)
	default:
		return nil
	}
}

// unpublished is the error of a release whose message the server has refused, or nil.
func (l *Lock) unpublished(result lua.Release, field string) error {
	if result.Unpublished == "" {
		return nil
	}
	return fmt.Errorf("released, but the server refused to notify the waiters on %s, which find out by the lock's TTL "+
		"or their poll; add %s to the user's ACL rule: %s", l.Kind.Channel(l.Key, field),
		reply.MessagesRule(config.ChannelPrefix, l.Engine.session.Servers.Sharded(l.Key)), result.Unpublished)
}

// beginReleaseLocked begins the request that sets the hold count to the owner's live holds. During
// a minimum hold, the last release keeps the lock in Redis until that time is over.
func (e *Engine) beginReleaseLocked(o *ownerState, l *Lock) change {
	now, count := e.now(), o.countLocked(l.Kind.Mode)
	lease := max(o.leaseLeftLocked(l.Kind.Mode, now, nil), time.Millisecond)
	keep := count == 0 && l.Kind.Keep != nil && (now < o.keepUntil || l.order().repeatsReleases() && o.keepInDoubtLocked())
	if keep {
		lease = time.Millisecond // beginChangeLocked raises it to the rest of the minimum hold
	}
	// Read this first. beginChangeLocked gives an empty record a count of 0, which would look like
	// an earlier release.
	repeats := o.record.MayHave(l.Kind.Mode, 0)
	c := e.beginChangeLocked(now, o, l, count, lease)
	c.keep, c.repeats = keep, repeats
	return c
}

// keepInDoubtLocked reports whether the reply was lost to a release that keeps the lock for a
// minimum hold. If that release was slow, the server keeps the lock beyond keepUntil. Only the same
// script names the waiters of a fair lock then, so it is repeated. If the first request never ran,
// the repetition keeps the lock for a millisecond.
func (o *ownerState) keepInDoubtLocked() bool {
	all := o.unresolved.Load()
	return all != nil && slices.ContainsFunc(all.list, func(d unresolved) bool { return d.keeps })
}

// releaseCall builds the script call that sets the hold count to c.count.
func (c *change) releaseCall(buffer *lua.Buffer) lua.Call[lua.Release] {
	kind, target := c.lock.Kind, c.target()
	target.Buffer = buffer
	if c.keep {
		keeper := ownership.Owner{Client: c.engine.session.ID, Thread: ownership.NewThread()} // nobody uses it
		return noted(c, kind.Keep(target, kind.Field(keeper.String())))
	}
	return noted(c, kind.Release(target, c.count))
}

// concludeReleaseLocked makes the record follow the outcome of a release, and counts a loss.
func (c *change) concludeReleaseLocked(result lua.Release, err error) {
	c.concludeLocked(err, err == nil) // it took effect also where the owner held nothing
	if err == nil && !result.Held && !c.repeats {
		c.ownerState.losses[c.lock.Kind.Mode]++
	}
}

// releasedLocked applies the outcome of a release to the holds that are left.
func (e *Engine) releasedLocked(c *change, result lua.Release, err error) {
	c.concludeReleaseLocked(result, err)
	switch o, mode := c.ownerState, c.lock.Kind.Mode; {
	case err != nil:
		if fault.RanNothing(err) {
			e.releaseLaterLocked(o, c.lock, err)
		}
	case c.count == 0:
		e.waiters.ReleasedLocked(c.lock.waitKey(o.thread), &o.waiters)
	case result.Held && !result.Freed:
		e.planLocked(o, c.sent, c.lease)
	default: // the holds that are left had ended on the server
		e.loseModeLocked(o, mode)
	}
}

// guardReplication makes a release survive a failover. by is the master that has run it. If by
// fails before a replica has the release, the new master still has the owner, and the release is
// repeated there. aliveFor is for how long the owner would still count as alive in the queue that
// it has left; 0 when it was in none.
func (e *Engine) guardReplication(o *ownerState, l *Lock, by *topology.Node, aliveFor time.Duration) {
	if by == nil || !e.session.Servers.Replicates() {
		return
	}
	e.mu.Lock()
	held, until, keepUntil, returnTo := len(o.holds) > 0, o.expiresOnServerLocked(aliveFor), o.keepUntil, o.returnToLocked()
	owner := ownership.Owner{Thread: o.thread, Passes: o.passes}
	e.mu.Unlock()
	if held { // the next release will set the count anew
		return
	}
	repeat := func() { // idempotent: a release sets the hold count, and does not decrement it
		e.mu.Lock()
		defer e.mu.Unlock()
		returned := e.refThreadLocked(l, owner)
		returned.lastLeaseEnd = max(returned.lastLeaseEnd, until)
		returned.keepUntil = max(returned.keepUntil, keepUntil)
		e.releaseLaterLocked(returned, l, nil)
		returned.unresolved.Load().returnTo = returnTo
		if aliveFor > 0 {
			e.markInDoubtLocked(returned, unresolved{lock: l, aliveFor: aliveFor}, nil)
		}
		e.unrefOwnerLocked(returned)
	}
	// The resolver's repetition names the layout's master as by, so it causes no further repetition.
	e.session.GuardRelease(by, l.Key, until, true, repeat)
}

// giveBackLocked has the resolver release a hold that nobody will unlock. It returns the owner's
// present holding, because the holding of a lost hold may have been dropped.
func (e *Engine) rollBackLocked(hold *Hold) *ownerState {
	o := e.refThreadLocked(hold.lock, hold.Owner())
	o.lastLeaseEnd = max(o.lastLeaseEnd, hold.ownerState.lastLeaseEnd)
	e.releaseLaterLocked(o, hold.lock, nil)
	hold.endLocked()
	hold.stoppedLocked()
	e.unrefOwnerLocked(o)
	return o
}
