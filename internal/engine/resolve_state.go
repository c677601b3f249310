package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/ticket"
	"github.com/redlatch/redlatch/internal/topology"
)

// doubt is something that the server may have of an owner beyond its holds in this client.
type unresolved struct {
	lock    *Lock
	request uint64 // the number of the last one whose answer was lost; 0: the count is to be set right
	// awaited: the answer may still come, though the call has ended. It saves a request key, which
	// stays in Redis for a minute: callers can cancel thousands of requests a second.
	awaited bool
	keeps   bool // the request was a release that keeps the lock
	// aliveFor is for how long the owner counts as alive in the fair queue, where it may still be.
	// It is 0 when the doubt is about holds.
	aliveFor time.Duration
	// until is when the server has nothing left that the doubt is about, if it ran the request in
	// time.
	until clock.Instant
}

// doubts are those of one holding.
type unresolvedSet struct {
	resolved chan struct{} // closed when all of them are settled

	// Guarded by engine.mu.

	list    []unresolved
	queue   *[]*ownerState // the settler's list that has the holding; nil: none
	err     error          // why they could not be settled yet
	triedAt *topology.Node // the master at which the last try has failed
	// returnTo gets the lock instead of its release, after a Resume has failed; nil: no ticket does.
	returnTo *ticket.Ticket
	tried    chan struct{} // closed, and replaced, when a try to settle them has failed
}

func (e *Engine) markInDoubtLocked(o *ownerState, d unresolved, err error) {
	d.until = o.expiresOnServerLocked(d.aliveFor).Add(e.cfg.Timeout)
	all := o.unresolved.Load()
	if all == nil {
		all = &unresolvedSet{resolved: make(chan struct{}), tried: make(chan struct{}), err: fault.ErrNoAnswer}
		o.unresolved.Store(all)
		e.resolver.addLocked(o)
	}
	all.list = append(all.list, d)
	if len(o.holds) == 0 && d.aliveFor == 0 {
		e.waiters.AddOrphanLocked(o.lock.Key, all.resolved)
	}
	if err != nil {
		all.err = err
	}
}

// releaseLaterLocked has the resolver release what the server has of an owner beyond its holds
// here.
func (e *Engine) releaseLaterLocked(o *ownerState, l *Lock, err error) {
	e.markInDoubtLocked(o, unresolved{lock: l}, err)
}

// awaitsReplyLocked reports whether awaitAnswer is still at work for one of the doubts.
func (all *unresolvedSet) awaitsReplyLocked() bool {
	return slices.ContainsFunc(all.list, func(d unresolved) bool { return d.awaited })
}

func (o *ownerState) inDoubt() bool { return o.unresolved.Load() != nil }

func (o *ownerState) returnToLocked() *ticket.Ticket {
	if all := o.unresolved.Load(); all != nil {
		return all.returnTo
	}
	return nil
}

// mayChangeLocked says whether a request whose answer was lost can still change what the server
// has. Until it can't, an answer to a renewal says nothing. If only a release is due, it does: that
// release is not sent yet.
func (o *ownerState) mayChangeLocked() bool {
	all := o.unresolved.Load()
	return all != nil && slices.ContainsFunc(all.list, func(d unresolved) bool { return d.request != 0 || d.awaited })
}

// awaitAnswer waits for the answer to a request whose call has ended before. If it comes, the
// request needs no blocking any more, but what it granted is not wanted. On a dead connection it
// never comes, and the resolver can ask the server on another one.
func (e *Engine) awaitLateReply(o *ownerState, request uint64, late *conn.UnansweredError) {
	ctx, cancel := context.WithTimeout(e.session.Life, e.cfg.Timeout)
	defer cancel()
	replied := late.Answered(ctx.Done())
	e.mu.Lock()
	defer e.mu.Unlock()
	list := o.unresolved.Load().list
	for i := range list {
		if d := &list[i]; d.request == request && d.awaited {
			d.awaited = false
			if replied {
				d.request = 0
				o.record.Outdate()
			}
		}
	}
	e.resolver.addLocked(o)
}

// awaitSettled waits until nothing of a holding is in doubt. If ctx ends before, it returns why it
// takes so long. The caller must not have the request slot.
func (e *Engine) awaitResolved(ctx context.Context, o *ownerState) error {
	all := o.unresolved.Load()
	if all == nil {
		return nil
	}
	select {
	case <-all.resolved:
		return nil
	case <-ctx.Done():
		return e.whyInDoubt(all)
	}
}

// awaitOneTry is awaitSettled for a caller that tries again by itself: it also ends with the first
// try of the resolver that fails. One that has gone to a former master does not count.
func (e *Engine) awaitOneTry(ctx context.Context, o *ownerState) error {
	all := o.unresolved.Load()
	if all == nil {
		return nil
	}
	for {
		e.mu.Lock()
		tried := all.tried
		e.mu.Unlock()
		select {
		case <-all.resolved:
			return nil
		case <-ctx.Done():
			return e.whyInDoubt(all)
		case <-e.session.Life.Done(): // the resolver has ended
			return fault.ErrClosed
		case <-tried:
		}
		e.mu.Lock()
		master := all.triedAt
		e.mu.Unlock()
		if !e.session.Servers.IsFormerMaster(ctx, o.lock.Key, master, all.resolved) {
			return e.whyInDoubt(all)
		}
	}
}

// whyInDoubt is nil when the doubts have just been settled.
func (e *Engine) whyInDoubt(all *unresolvedSet) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(all.list) == 0 {
		return nil
	}
	return fault.OfRequest(fmt.Errorf("the outcome of an earlier request is not known yet: %w", all.err))
}

// removeDoubtsLocked removes the first n doubts of a holding. Needs the slot.
func (e *Engine) removeResolvedLocked(o *ownerState, n int) {
	all := o.unresolved.Load()
	if all.list = all.list[n:]; len(all.list) > 0 {
		return
	}
	o.unresolved.Store(nil)
	e.waiters.RemoveOrphanLocked(o.lock.Key, all.resolved)
	close(all.resolved)
	delete(e.resolver.all, o)
	delete(e.resolver.overdue, o)
	if len(o.holds) > 0 {
		e.renewSoonLocked(o) // for the trust that was lowered meanwhile
	}
	e.session.WakeDrainLocked()
}
