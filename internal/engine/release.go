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

// releaseReply is the answer to a release that was sent.
type releaseReply struct {
	lua.Release
	change change
	by     *topology.Node // who has answered
	own    int            // how many of the receivers are this client
}

// onServer releases the hold on the server, and returns true if that has answered a release. If it
// does not confirm, the owner is in doubt, which is no error here: Unlock waits for that to be
// settled.
func (u *unlockCall) onServer(answer *releaseReply) (answered bool) {
	e := u.hold.lock.Engine
	e.mu.Lock()
	defer e.mu.Unlock()
	if !u.slot.useRelocking(&u.limit, func() { answered = u.releaseOrHandOffRelocking(answer) }) {
		e.releaseLaterLocked(u.holding, u.hold.lock, fault.OfRequest(errSlotBusy))
	}
	return answered
}

// releaseOrHandOffRelocking hands the lock off to the next waiter of this process, or releases it
// on the server. Needs the slot.
func (u *unlockCall) releaseOrHandOffRelocking(answer *releaseReply) (answered bool) {
	e := u.hold.lock.Engine
	next, due := u.decideLocked()
	switch {
	case !due:
		return false
	case next == nil:
		return u.sendRelocking(&u.limit, answer)
	}
	now := e.now()
	from, to := e.beginChangeLocked(now, u.holding, u.hold.lock, 0, 0), next.beginGrantLocked(now, 1, next.lease())
	if e.handOffRelocking(&u.limit, &from, &to, next) {
		return false
	}
	// The hand-off may have used most of Unlock's time. The release gets the rest.
	rest := session.Within(&u.limit, e.session.Timeouts.Rest)
	defer rest.End()
	return u.sendRelocking(rest, answer)
}

// decideLocked says whether a request is due, and to which waiter it hands the lock off, if any. It
// passes the lock on where that needs no request. A hold that was lost is always released: the
// record may not know what the server has of it.
func (u *unlockCall) decideLocked() (next *acquisition, due bool) {
	e, l, h := u.hold.lock.Engine, u.hold.lock, u.holding
	if u.state == releasing && !u.sawLossLocked() && h.record.Has(l.Kind.Mode, h.countLocked(l.Kind.Mode)) {
		return nil, false // the resolver or another call of the owner has released the hold already
	}
	if h.mayStillWorkLocked(l.Kind.Mode) {
		return nil, false
	}
	if len(h.holds) > 0 && h.inDoubt() { // the request in doubt can still change the lease of those
		e.releaseLaterLocked(h, l, nil)
		return nil, false
	}
	if thread, may := l.order().nextLocked(u); may {
		next = e.offerToLocked(l, h, thread)
	}
	switch {
	case next == nil:
	case u.state == releasing && e.passLocked(u.hold, next):
		u.advance(passedOn)
		return nil, false
	case e.session.Timeouts.HandOff > e.cfg.Timeout: // replicas could take all of Unlock's time
		next.endOfferLocked()
		return nil, true
	}
	return next, true
}

// beginRequestLocked begins the call's own release.
func (u *unlockCall) beginRequestLocked() change {
	e, l, h := u.hold.lock.Engine, u.hold.lock, u.holding
	c := e.beginReleaseLocked(h, l)
	if c.count == 0 && l.order().takesTurns() {
		e.waiters.ReleasingLocked(l.waitKey(h.thread), &h.waiters, c.sent)
	}
	return c
}

// sendRelocking sends the call's own release. Without an answer, the owner is in doubt.
func (u *unlockCall) sendRelocking(limit context.Context, answer *releaseReply) (answered bool) {
	answer.change = u.beginRequestLocked()
	e, c := u.hold.lock.Engine, &answer.change
	var err error
	e.mu.Without(func() { err = u.request(limit, answer) })
	e.releasedLocked(c, answer.Release, err)
	if err == nil && answer.Held && len(c.holding.holds) == 0 {
		e.endTurnLocked(answer)
	}
	// If the hold was gone, so are those of the other mode, unless they are newer. And a check that
	// is open must not wait any longer: without this hold, others can get the lock.
	if err == nil && (!answer.Held || c.count == 0 && c.holding.renewal.purpose == asCheck) {
		e.checkHoldsLocked(c.holding)
	}
	return err == nil
}

// request sends the release of answer.change, and fills in the rest of answer.
func (u *unlockCall) request(limit context.Context, answer *releaseReply) (err error) {
	s, c := u.hold.lock.Engine.session, &answer.change
	answer.Release, answer.by, err = session.CallAndNode(limit, s, s.Timeouts.Release, c.releaseCall(&u.buffer))
	if fault.IsOtherThing(err) { // so the lock is gone
		answer.Release, answer.by = lua.Release{}, nil
		return nil
	}
	// The release of an inner hold sets the lease of the others anew, as a renewal does.
	if err == nil && answer.Held && c.count > 0 {
		c.unsure = s.Confirm(limit, answer.by, c.lock.Key, c.lease) != nil
	}
	if answer.Receivers > 0 {
		answer.own = s.Servers.Subscribed(c.lock.Kind.Channel(c.lock.Key, ""))
	}
	return err
}

// followUp does what is left after the answer to a release. That needs no slot.
func (u *unlockCall) followUp(answer *releaseReply) error {
	e, c, kind := u.hold.lock.Engine, &answer.change, u.hold.lock.Kind
	if answer.Held && c.count == 0 { // other holds can be newer than a loss
		u.advance(confirmed)
	}
	if kind.Tidy != nil && len(answer.Hash) > 0 {
		if tidy, due := kind.Tidy(c.target(), answer.Release); due {
			_, _, _ = session.CallAndNode(&u.limit, e.session, e.session.Timeouts.Rest, tidy) // without it the others end later, by their TTL
		}
	}
	e.guardReplication(c.holding, c.lock, answer.by, 0)
	if answer.Crowded {
		c.lock.sweepReaders(&u.limit, nil)
	}
	switch {
	case !answer.Held && !c.repeats:
		return errHolderGone
	case answer.Unpublished != "":
		return c.lock.unpublished(answer.Release, c.target().Field)
	default:
		return nil
	}
}

// unpublished is the error of a release whose message the server has refused, or nil.
func (l *Lock) unpublished(answer lua.Release, field string) error {
	if answer.Unpublished == "" {
		return nil
	}
	return fmt.Errorf("released, but the server refused to notify the waiters on %s, which find out by the lock's TTL "+
		"or their poll; add %s to the user's ACL rule: %s", l.Kind.Channel(l.Key, field),
		reply.MessagesRule(config.ChannelPrefix, l.Engine.session.Servers.Sharded(l.Key)), answer.Unpublished)
}

// beginReleaseLocked begins the request that leaves an owner the holds that it has here. The last
// release of a lock with a minimum hold keeps the lock for the rest of that.
func (e *Engine) beginReleaseLocked(h *holding, l *Lock) change {
	now, count := e.now(), h.countLocked(l.Kind.Mode)
	lease := max(h.leaseLeftLocked(l.Kind.Mode, now, nil), time.Millisecond)
	keep := count == 0 && l.Kind.Keep != nil && (now < h.keepUntil || l.order().repeatsReleases() && h.keepInDoubtLocked())
	if keep {
		lease = time.Millisecond // beginChangeLocked raises it to the rest of the minimum hold
	}
	// Read this first. beginChangeLocked gives an empty record a count of 0, which would look like
	// an earlier release.
	repeats := h.record.MayHave(l.Kind.Mode, 0)
	c := e.beginChangeLocked(now, h, l, count, lease)
	c.keep, c.repeats = keep, repeats
	return c
}

// keepInDoubtLocked says whether a release in doubt was one that keeps the lock. If it was slow,
// the server keeps the lock beyond keepUntil. Only the same script names the waiters of a fair lock
// then, so it is repeated. If the first one never ran, that keeps the lock for a millisecond.
func (h *holding) keepInDoubtLocked() bool {
	all := h.doubts.Load()
	return all != nil && slices.ContainsFunc(all.list, func(d doubt) bool { return d.keeps })
}

// releaseCall is the script that sets the hold count to what is left.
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
func (c *change) concludeReleaseLocked(answer lua.Release, err error) {
	c.concludeLocked(err, err == nil) // it took effect also where the owner held nothing
	if err == nil && !answer.Held && !c.repeats {
		c.holding.losses[c.lock.Kind.Mode]++
	}
}

// releasedLocked applies the outcome of a release to the holds that are left.
func (e *Engine) releasedLocked(c *change, answer lua.Release, err error) {
	c.concludeReleaseLocked(answer, err)
	switch h, mode := c.holding, c.lock.Kind.Mode; {
	case err != nil:
		if fault.RanNothing(err) {
			e.releaseLaterLocked(h, c.lock, err)
		}
	case c.count == 0:
		e.waiters.ReleasedLocked(c.lock.waitKey(h.thread), &h.waiters)
	case answer.Held && !answer.Freed:
		e.planLocked(h, c.sent, c.lease)
	default: // the holds that are left had ended on the server
		e.loseModeLocked(h, mode)
	}
}

// guardReplication makes a release survive a failover. by is the master that has answered it. If by
// fails before a replica has the release, the new master still has the owner, and the release is
// repeated there. aliveFor is for how long the owner would still count as alive in the queue that
// it has left; 0 when it was in none.
func (e *Engine) guardReplication(h *holding, l *Lock, by *topology.Node, aliveFor time.Duration) {
	if by == nil || !e.session.Servers.Replicates() {
		return
	}
	e.mu.Lock()
	held, until, keepUntil, returnTo := len(h.holds) > 0, h.serverForgetsLocked(aliveFor), h.keepUntil, h.returnToLocked()
	owner := ownership.Owner{Thread: h.thread, Passes: h.passes}
	e.mu.Unlock()
	if held { // the next release will set the count anew
		return
	}
	repeat := func() { // twice does no harm: it sets the count, and does not lower it
		e.mu.Lock()
		defer e.mu.Unlock()
		returned := e.refThreadLocked(l, owner)
		returned.lastLeaseEnd = max(returned.lastLeaseEnd, until)
		returned.keepUntil = max(returned.keepUntil, keepUntil)
		e.releaseLaterLocked(returned, l, nil)
		returned.doubts.Load().returnTo = returnTo
		if aliveFor > 0 {
			e.markInDoubtLocked(returned, doubt{lock: l, aliveFor: aliveFor}, nil)
		}
		e.unrefHoldingLocked(returned)
	}
	// The resolver repeats it, and names the master of the layout as by. So that can't loop.
	e.session.GuardRelease(by, l.Key, until, true, repeat)
}

// giveBackLocked has the resolver release a hold that nobody will unlock. It returns the holding
// where that happens: the hold's own one may be forgotten, if the hold was lost.
func (e *Engine) giveBackLocked(hold *Hold) *holding {
	h := e.refThreadLocked(hold.lock, hold.Owner())
	h.lastLeaseEnd = max(h.lastLeaseEnd, hold.holding.lastLeaseEnd)
	e.releaseLaterLocked(h, hold.lock, nil)
	hold.endLocked()
	hold.stoppedLocked()
	e.unrefHoldingLocked(h)
	return h
}
