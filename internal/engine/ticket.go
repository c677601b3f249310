package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/ticket"
	"github.com/redlatch/redlatch/lua"
)

// ErrNoTickets is a ticket for a kind that has none.
var ErrNoTickets = fmt.Errorf("%w: only plain, fair, fenced and write locks and permits have tickets", errors.ErrUnsupported)

// transfer is the outcome of a Kind.Transfer with its repetitions.
type transfer struct {
	lua.Grant
	err     error // of the last request
	ended   error // of the call's context, if that has ended after a failure
	noReply bool  // a request may have run, or may still run, without a committed reply
}

func (t *transfer) done() bool { return t.err == nil && t.Acquired }

// failure is err for a caller.
func (t *transfer) failure() error {
	return cmp.Or(fault.EndedBecauseOf(t.ended, t.err), fault.Describe(t.err))
}

// transferRelocking gives a lock from one owner to another. It repeats the request until a reply
// comes, another try can't help, or ctx ends. It needs the request slot.
func (c *change) transferRelocking(ctx context.Context, from, to ownership.Owner) (t transfer) {
	e, s, target := c.engine, c.engine.session, c.target()
	target.Field = c.lock.Field(from)
	call := c.transferCall(target, to, ownership.IsTicket(from.Thread))
	e.mu.Without(func() {
		limit, failed := s.NewCallContext(ctx), s.NewFailures()
		defer limit.End()
		for again := true; again; {
			if t.Grant, t.err = s.Commit(&limit, s.Timeouts.Grant, session.Update, call); t.err == nil {
				break
			}
			pause := func() bool { return failed.Backoff(ctx, t.err, nil, s.Rejecting(session.ClassReentry)) }
			if t.noReply = t.noReply || !fault.RanNothing(t.err); t.noReply {
				again = pause()
			} else {
				again = c.suspend(pause)
			}
		}
		if t.err != nil && ctx.Err() != nil {
			t.ended = s.EndOf(ctx)
		}
		if t.done() && t.Shortened { // without the message, waiters find out by their poll or the old TTL
			_, _, _ = session.CallAndNode(&limit, s, s.Timeouts.Rest, c.lock.Kind.Alert(target))
		}
	})
	return t
}

// transferCall is the script of a transfer, with which the note goes along.
func (c *change) transferCall(from kinds.Target, to ownership.Owner, resumes bool) lua.Call[lua.Grant] {
	note := lua.Note{Holder: c.lock.Field(to), Text: c.note}
	call := c.lock.Kind.Transfer(from, note.Holder, resumes)
	switch {
	case resumes: // only the server knows whether the ticket has a note
		note.Ticket = from.Field
	case c.noted:
		note.Gone = from.Field
	default:
		return call
	}
	return lua.Noted(call, note)
}

// suspend rolls back an unexecuted request during the back-off, and begins it anew if pause returns
// true. So the lease is measured from the next try: measured from the first try, it could be over
// already.
func (c *change) suspend(pause func() bool) (again bool) {
	e, o := c.engine, c.ownerState
	e.mu.Lock()
	defer e.mu.Unlock()
	o.record.HadNoEffect()
	e.scheduleLocked(o)
	e.mu.Without(func() { again = pause() })
	if again {
		request, note := c.request, c.note // it is the same request
		*c = e.beginChangeLocked(e.now(), o, c.lock, c.count, c.lease)
		c.request, c.note = request, note
	}
	return again
}

// leaveInDoubtLocked ends a change whose reply was lost, and has the resolver undo it.
func (c *change) leaveInDoubtLocked(err error) {
	c.mayHaveEffectLocked()
	c.engine.markInDoubtLocked(c.ownerState, unresolved{lock: c.lock, request: c.request}, err)
}

// Detach ends the hold, and leaves the lock to a ticket for a lease.
func (h *Hold) Detach(ctx context.Context, lease time.Duration) (text string, err error) {
	e, began := h.lock.Engine, h.lock.Engine.now()
	if h.lock.Kind.Transfer == nil {
		return "", ErrNoTickets
	}
	if err = cmp.Or(acquire.CheckLease(lease), h.Err(), h.lock.Ready(ctx, 0)); err != nil {
		return "", err
	}
	t := &ticket.Ticket{
		Kind: h.lock.Kind.Name, Key: h.lock.Key, Ends: time.Now().Add(lease),
		ID: uuid.MustParse(e.session.ID), Number: ownership.NewTicketThread(),
	}
	keeper, err := e.admit(h.lock, acquire.Params{Owner: t.Owner(), Fresh: true})
	if err != nil {
		return "", err
	}
	defer e.finish(keeper)
	lockErr, err := h.detach(ctx, keeper, lease)
	if lockErr != nil && ctx.Err() != nil {
		return "", fault.EndedBecauseOf(e.session.EndOf(ctx), lockErr)
	}
	if err = cmp.Or(fault.Describe(lockErr), err); err != nil {
		return "", err
	}
	h.EndWork()
	h.ReportRelease(h, began, false, nil)
	return t.String(), nil
}

// detach is the part of Detach that has the owner's request slot.
func (h *Hold) detach(ctx context.Context, keeper *ownerState, lease time.Duration) (lockErr, err error) {
	mu := h.lock.Engine.mu
	mu.Lock()
	defer mu.Unlock()
	if lockErr = h.ownerState.takeRequestLockRelocking(ctx); lockErr != nil {
		return lockErr, nil
	}
	defer h.ownerState.releaseRequestLockLocked()
	return nil, h.detachRelocking(ctx, keeper, lease)
}

// whyNotDetachableLocked is nil if the hold is all that its owner has of the lock.
func (h *Hold) whyNotDetachableLocked(now clock.Instant) error {
	h.lock.Engine.loseExpiredLocked(h.ownerState, now)
	switch {
	case h.Why != nil:
		return h.Why
	case len(h.ownerState.holds) > 1:
		return fmt.Errorf("%w: its owner has %d holds of this lock; unlock the others first", errors.ErrUnsupported, len(h.ownerState.holds))
	case now < h.ownerState.keepUntil:
		return fmt.Errorf("%w: its minimum hold is not over, and a ticket could end that", errors.ErrUnsupported)
	default:
		return nil
	}
}

// detachRelocking gives the lock to keeper, the ticket's owner. It needs the hold's request slot.
// The hold stays live until the reply, because ctx can be the hold's own context. Until then the
// request counts as an extension: the lock belongs to this owner or to the ticket, which nobody
// else has yet.
func (h *Hold) detachRelocking(ctx context.Context, keeper *ownerState, ttl time.Duration) error {
	e, owner, now := h.lock.Engine, h.ownerState, h.lock.Engine.now()
	if err := h.whyNotDetachableLocked(now); err != nil {
		return err
	}
	from, to := e.beginChangeLocked(now, owner, h.lock, 1, ttl), e.beginChangeLocked(now, keeper, h.lock, 1, ttl)
	to.request = from.request // one request for both owners
	t := from.transferRelocking(ctx, owner.owner(), keeper.owner())
	t.Grant, t.err = h.lock.busyIfString(t.Grant, t.err, true)
	if t.err != nil && !t.noReply {
		from.concludeLocked(t.err, false)
		return t.failure()
	}
	e.loseExpiredLocked(owner, e.now())
	err := h.endByTransferLocked(&t)
	owner.record.Begin(lease.Exclusive, 0, 0)
	if t.noReply { // a late request must not take the owner's next hold
		from.leaveInDoubtLocked(t.err)
	} else {
		owner.record.TookEffect()
	}
	if err != nil { // nobody gets the ticket
		to.leaveInDoubtLocked(t.err)
	}
	e.waiters.ReleasedLocked(h.lock.waitKey(owner.thread), &owner.waiters) // they expect no hand-off any more
	return err
}

// endByTransferLocked ends the hold, and returns why there is no ticket.
func (h *Hold) endByTransferLocked(t *transfer) error {
	switch {
	case h.Why != nil: // it was lost or unlocked meanwhile
	case t.done():
		h.endLocked()
		h.unlock = progressDone
		return nil
	case t.err == nil:
		h.lock.Engine.loseLocked(h.ownerState, errHolderGone)
	default:
		h.lock.Engine.loseLocked(h.ownerState,
			fmt.Errorf("%w: Detach was not confirmed, so the lock is given up: %w", fault.ErrLost, t.failure()))
	}
	return h.Why
}

// Ticket reads a ticket of this lock.
func (l *Lock) Ticket(text string) (*ticket.Ticket, error) {
	switch {
	case l.Invalid() != nil:
		return nil, l.Invalid()
	case l.Kind.Transfer == nil:
		return nil, ErrNoTickets
	default:
		return ticket.For(text, l.Kind.Name, l.Key)
	}
}

// ReleaseTicket frees the lock that a ticket holds. The request can be repeated, and can come late:
// nobody else ever has the ticket's owner.
func (e *Engine) ReleaseTicket(ctx context.Context, l *Lock, t *ticket.Ticket) error {
	if err := l.Ready(context.WithoutCancel(ctx), 0); err != nil {
		return err
	}
	noReply := false
	return l.retryTicket(ctx, t, func(ctx context.Context) error {
		result, by, err := session.CallAndNode(ctx, e.session, e.session.Timeouts.Command, l.releaseOf(t))
		switch {
		case err != nil:
			noReply = noReply || !fault.RanNothing(err)
			return err
		case !result.Held && !noReply:
			return fault.ErrTicketSpent
		}
		until := e.now().Add(t.Left(e.cfg.LockWatchdogTimeout))
		e.session.GuardRelease(by, l.Key, until, result.Held, func() { e.repeatRelease(l, t) })
		return l.unpublished(result, "*")
	})
}

// retryTicket runs a call with a ticket whose request is idempotent.
func (l *Lock) retryTicket(ctx context.Context, t *ticket.Ticket, try func(context.Context) error) error {
	return l.UseTicket(ctx, t.Owner(), func(*session.Reservation) error {
		return l.spentIfString(l.Session.Retry(ctx, fault.Retryable, try))
	})
}

func (l *Lock) releaseOf(t *ticket.Ticket) lua.Call[lua.Release] {
	target := l.targetOf(t.Owner())
	return lua.Noted(l.Kind.Release(target, 0), lua.Note{Holder: target.Field})
}

// targetOf is for a request that is no change of a holding.
func (l *Lock) targetOf(id ownership.Owner) kinds.Target {
	return kinds.Target{
		Key: l.Key, Tombstone: l.tombstoneKey(l.Engine.requests.Add(1)), Channel: kinds.Channel(l.Key), Owner: id.String(), Field: l.Field(id),
		Publish: l.publish(), Strict: l.Engine.strict(), Literal: l.Engine.session.Servers.Literal(),
	}
}

// ExtendTicket makes the lock that a ticket holds last for a lease at least.
func (e *Engine) ExtendTicket(ctx context.Context, l *Lock, t *ticket.Ticket, lease time.Duration) error {
	if err := cmp.Or(acquire.CheckLease(lease), l.Ready(ctx, 0)); err != nil {
		return err
	}
	return l.retryTicket(ctx, t, func(ctx context.Context) error {
		result, err := e.session.Commit(ctx, e.session.Timeouts.Grant, session.Update, lua.TicketExtend(l.Key, l.Field(t.Owner()), lease))
		if err == nil && !result.Acquired {
			return fault.ErrTicketSpent
		}
		return err
	})
}

// repeatRelease is for a new master, which may still have the ticket.
func (e *Engine) repeatRelease(l *Lock, t *ticket.Ticket) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.session.GoLocked(func() { _ = e.ReleaseTicket(e.session.Life, l, t) }) // if it fails, the lease ends the ticket
}
