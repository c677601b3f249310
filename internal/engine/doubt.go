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
type doubt struct {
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
type doubts struct {
	settled chan struct{} // closed when all of them are settled

	// Guarded by engine.mu.

	list    []doubt
	queue   *[]*holding    // the settler's list that has the holding; nil: none
	err     error          // why they could not be settled yet
	triedAt *topology.Node // the master at which the last try has failed
	// returnTo gets the lock instead of its release, after a Resume has failed; nil: no ticket does.
	returnTo *ticket.Ticket
	tried    chan struct{} // closed, and replaced, when a try to settle them has failed
}

func (e *Engine) markInDoubtLocked(h *holding, d doubt, err error) {
	d.until = h.serverForgetsLocked(d.aliveFor).Add(e.cfg.Timeout)
	all := h.doubts.Load()
	if all == nil {
		all = &doubts{settled: make(chan struct{}), tried: make(chan struct{}), err: fault.ErrNoAnswer}
		h.doubts.Store(all)
		e.resolver.addLocked(h)
	}
	all.list = append(all.list, d)
	if len(h.holds) == 0 && d.aliveFor == 0 {
		e.waiters.AddLeftoverLocked(h.lock.Key, all.settled)
	}
	if err != nil {
		all.err = err
	}
}

// releaseLaterLocked has the resolver release what the server has of an owner beyond its holds
// here.
func (e *Engine) releaseLaterLocked(h *holding, l *Lock, err error) {
	e.markInDoubtLocked(h, doubt{lock: l}, err)
}

// awaitsReplyLocked reports whether awaitAnswer is still at work for one of the doubts.
func (all *doubts) awaitsReplyLocked() bool {
	return slices.ContainsFunc(all.list, func(d doubt) bool { return d.awaited })
}

func (h *holding) inDoubt() bool { return h.doubts.Load() != nil }

func (h *holding) returnToLocked() *ticket.Ticket {
	if all := h.doubts.Load(); all != nil {
		return all.returnTo
	}
	return nil
}

// mayChangeLocked says whether a request whose answer was lost can still change what the server
// has. Until it can't, an answer to a renewal says nothing. If only a release is due, it does: that
// release is not sent yet.
func (h *holding) mayChangeLocked() bool {
	all := h.doubts.Load()
	return all != nil && slices.ContainsFunc(all.list, func(d doubt) bool { return d.request != 0 || d.awaited })
}

// awaitAnswer waits for the answer to a request whose call has ended before. If it comes, the
// request needs no blocking any more, but what it granted is not wanted. On a dead connection it
// never comes, and the resolver can ask the server on another one.
func (e *Engine) awaitAnswer(h *holding, request uint64, late *conn.UnansweredError) {
	limit, cancel := context.WithTimeout(e.session.Life, e.cfg.Timeout)
	defer cancel()
	answered := late.Answered(limit.Done())
	e.mu.Lock()
	defer e.mu.Unlock()
	list := h.doubts.Load().list
	for i := range list {
		if d := &list[i]; d.request == request && d.awaited {
			d.awaited = false
			if answered {
				d.request = 0
				h.record.Outdate()
			}
		}
	}
	e.resolver.addLocked(h)
}

// awaitSettled waits until nothing of a holding is in doubt. If ctx ends before, it returns why it
// takes so long. The caller must not have the request slot.
func (e *Engine) awaitSettled(ctx context.Context, h *holding) error {
	all := h.doubts.Load()
	if all == nil {
		return nil
	}
	select {
	case <-all.settled:
		return nil
	case <-ctx.Done():
		return e.whyInDoubt(all)
	}
}

// awaitOneTry is awaitSettled for a caller that tries again by itself: it also ends with the first
// try of the resolver that fails. One that has gone to a former master does not count.
func (e *Engine) awaitOneTry(ctx context.Context, h *holding) error {
	all := h.doubts.Load()
	if all == nil {
		return nil
	}
	for {
		e.mu.Lock()
		tried := all.tried
		e.mu.Unlock()
		select {
		case <-all.settled:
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
		if !e.session.Servers.IsFormerMaster(ctx, h.lock.Key, master, all.settled) {
			return e.whyInDoubt(all)
		}
	}
}

// whyInDoubt is nil when the doubts have just been settled.
func (e *Engine) whyInDoubt(all *doubts) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(all.list) == 0 {
		return nil
	}
	return fault.OfRequest(fmt.Errorf("the outcome of an earlier request is not known yet: %w", all.err))
}

// removeDoubtsLocked removes the first n doubts of a holding. Needs the slot.
func (e *Engine) removeDoubtsLocked(h *holding, n int) {
	all := h.doubts.Load()
	if all.list = all.list[n:]; len(all.list) > 0 {
		return
	}
	h.doubts.Store(nil)
	e.waiters.RemoveLeftoverLocked(h.lock.Key, all.settled)
	close(all.settled)
	delete(e.resolver.all, h)
	delete(e.resolver.overdue, h)
	if len(h.holds) > 0 {
		e.renewSoonLocked(h) // for the trust that was lowered meanwhile
	}
	e.session.FewerLocked()
}
