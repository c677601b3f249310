package engine

import (
	"context"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/lua"
)

// allUnlock is one call of UnlockAll. It has a call of Unlock for each hold, and these share their
// request.
type atomicUnlock struct {
	engine   *Engine
	parts    []unlockPart
	requests session.CallContext
}

type unlockPart struct {
	unlockCall
	result  releaseReply
	replied bool
	left    unlockProgress
}

// UnlockAll releases holds by one script, and returns for each what its Unlock would. It returns
// nil, and does nothing, unless the locks fit one script and each release simply frees its lock.
func UnlockAtomic(ctx context.Context, holds []*Hold) (errs []error) {
	e, locks := holds[0].lock.Engine, make([]*Lock, len(holds))
	for i, h := range holds {
		locks[i] = h.lock
		h.section.End()
	}
	u, began := &atomicUnlock{engine: e}, e.now()
	if !e.fitOneScript(locks) || !u.begin(holds, began) {
		return nil
	}
	defer u.end()
	for _, h := range holds {
		h.EndWork()
	}
	u.requests = e.session.NewReleaseContext(ctx)
	defer u.requests.End()
	u.release()
	errs = make([]error, len(holds))
	for i := range u.parts {
		p := &u.parts[i]
		if p.replied {
			errs[i] = p.followUp(&p.result)
		}
		unconfirmedErr, err := p.awaitOutcome(&u.requests, errs[i])
		if unconfirmedErr != nil {
			p.left, err = progressUnconfirmed, notConfirmed(err, unconfirmedErr)
		}
		errs[i] = err
		p.hold.ReportRelease(p.hold, began, false, err)
	}
	return errs
}

// begin ends all holds and takes their request slots, or none. If it returns true, release and end
// must follow.
func (u *atomicUnlock) begin(holds []*Hold, now clock.Instant) bool {
	e := u.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, h := range holds {
		if h.ownerState.thread != holds[0].ownerState.thread || !h.simplyFreesLocked(now) {
			return false
		}
	}
	u.parts = make([]unlockPart, len(holds))
	for i, h := range holds {
		p := &u.parts[i]
		p.hold, p.left = h, progressDone
		_, _ = p.beginLocked(now) // a live hold has an open client, and no earlier Unlock
	}
	return true
}

// simplyFreesLocked says whether this is the live, only hold of an owner whose release needs no
// more than to free the lock. A waiter of this client may be due a hand-off.
func (h *Hold) simplyFreesLocked(now clock.Instant) bool {
	e, owner := h.lock.Engine, h.ownerState
	e.loseExpiredLocked(owner, now)
	return h.Why == nil && len(owner.holds) == 1 && !owner.requestLocked && !owner.inDoubt() && e.session.StateLocked() != session.Closed &&
		now >= owner.keepUntil && !owner.mayHaveNoteLocked() && e.waiters.FirstLocked(h.lock.waitKey(0)) == nil
}

func (u *atomicUnlock) end() {
	for i := range u.parts {
		u.parts[i].end(u.parts[i].left)
	}
}

// release sends the request, and applies the reply. If that is lost, the resolver repeats the
// release of each lock by itself.
func (u *atomicUnlock) release() {
	e := u.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	defer func() {
		for i := range u.parts {
			u.parts[i].ownerState.releaseRequestLockLocked()
		}
	}()
	for i := range u.parts {
		u.parts[i].result.change = u.parts[i].beginRequestLocked()
	}
	var replies []lua.Released
	var err error
	e.mu.Without(func() { replies, err = u.send() })
	var failed []*unlockPart
	for i := range u.parts {
		if p := &u.parts[i]; fault.IsOtherThing(err) || err == nil && replies[i].Failed {
			p.result.change.concludeLocked(nil, false)
			failed = append(failed, p)
		} else {
			p.replied = p.concludeRequestLocked(&p.result, err)
		}
	}
	for _, p := range failed { // their own scripts say what is wrong
		p.replied = p.requestRelocking(&u.requests, &p.result)
	}
}

// send runs the script, and fills in the results of the parts.
func (u *atomicUnlock) send() (replies []lua.Released, err error) {
	s, keys := u.engine.session, make([]string, 0, 4*len(u.parts))
	for i := range u.parts {
		c := &u.parts[i].result.change
		keys = append(keys, c.lock.Key, kinds.Channel(c.lock.Key), c.lock.tombstoneKey(c.request), lua.LineKey(c.lock.Key, ""))
	}
	first := &u.parts[0].result.change
	call := lua.ReleaseAllWithLines(keys, first.ownerState.owner().String(), first.lock.publish(), u.engine.strict())
	var by *topology.Node
	if replies, by, err = session.CallAndNode(&u.requests, s, s.Timeouts.Release, call); err != nil {
		s.Servers.NoteMultiLockError(keys[0], err)
		return nil, err
	}
	for i, reply := range replies {
		result := &u.parts[i].result
		if result.Release, result.by = reply.Release, by; reply.Receivers > 0 {
			result.own = s.Servers.Subscribed(keys[4*i+1])
		}
	}
	return replies, nil
}
