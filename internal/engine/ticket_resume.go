package engine

import (
	"cmp"
	"context"
	"time"

	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/ticket"
	"github.com/redlatch/redlatch/lua"
)

// resumption is one call of Resume. It takes the lock over from a ticket by one request, for a
// fresh owner, and never waits for the lock. If it may have got the lock and does not return it,
// the owner is in doubt, and the resolver gives the lock back: see returnToTickets.
type resumption struct {
	lock       *Lock
	ticket     *ticket.Ticket
	params     acquire.Params
	caller     context.Context
	ownerState *ownerState
	roundTrip  time.Duration
}

// Resume takes the lock over from a ticket. The owner and the wait of the terms do not count.
func (e *Engine) Resume(ctx context.Context, l *Lock, t *ticket.Ticket, params acquire.Params) (*Hold, error) {
	began, owner := time.Now(), ownership.Owner{Client: e.session.ID, Thread: ownership.ResumedThread(t.Number)}
	params.Owner, params.Fresh, params.Wait = owner, true, 0
	ctx = l.Capture(ctx)
	r := &resumption{lock: l, ticket: t, params: l.WithDefaults(params), caller: ctx}
	var hold *Hold
	err := l.UseTicket(ctx, t.Owner(), func(reserved *session.Reservation) (err error) {
		hold, err = r.run(reserved)
		return err
	})
	report := event.Event{
		Kind: event.Acquired, Context: ctx, Lock: l.Name, LockKind: l.Kind.Name, Owner: owner,
		Took: time.Since(began), RoundTrip: r.roundTrip, Err: err,
	}
	if err != nil {
		report.Kind = event.NotAcquired
	}
	e.session.Events.Report(report)
	return hold, err
}

func (r *resumption) run(reserved *session.Reservation) (hold *Hold, err error) {
	e := r.lock.Engine
	if err = r.lock.Ready(r.caller, 0); err != nil {
		return nil, err
	}
	if r.ownerState, err = e.admit(r.lock, r.params); err != nil {
		return nil, err
	}
	defer e.finish(r.ownerState)
	defer r.awaitReturn(reserved.Keep())
	if err = r.unwanted(); err != nil {
		return nil, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if err = r.ownerState.takeRequestLockRelocking(r.caller); err != nil {
		return nil, fault.Describe(err)
	}
	defer r.ownerState.releaseRequestLockLocked()
	hold, err = r.takeRelocking()
	return hold, fault.Describe(err)
}

// unwanted says why the call must not get a hold any more.
func (r *resumption) unwanted() error {
	if r.caller.Err() != nil {
		return r.lock.Session.EndOf(r.caller)
	}
	if s := r.lock.Session; s.Rejects(s.DrainClassOf(r.caller)) {
		return fault.ErrClosed
	}
	return nil
}

// takeRelocking transfers the lock from the ticket to the new owner. It needs the request slot. A
// late request is harmless after a success, because the ticket never holds the lock again.
func (r *resumption) takeRelocking() (hold *Hold, err error) {
	e, o := r.lock.Engine, r.ownerState
	c := e.beginChangeLocked(e.now(), o, r.lock, 1, max(e.leaseOf(&r.params), r.params.MinHold))
	c.note, o.lease = r.params.Note, c.lease
	t := c.transferRelocking(r.caller, r.ticket.Owner(), o.owner())
	defer func() { // also when a caller's code panics
		if all := o.unresolved.Load(); all != nil {
			all.returnTo = r.ticket
			o.lastLeaseEnd = max(o.lastLeaseEnd, e.now().Add(r.ticket.Left(0)))
		}
	}()
	switch {
	case t.done():
		c.concludeLocked(nil, true)
		return r.acceptRelocking(&c, &t)
	case t.noReply:
		c.leaveInDoubtLocked(t.err)
	default:
		c.concludeLocked(t.err, false)
	}
	return nil, cmp.Or(r.lock.spentIfString(t.failure()), fault.ErrTicketSpent)
}

// acceptRelocking makes the hold of a grant, or has the grant given back.
func (r *resumption) acceptRelocking(c *change, t *transfer) (hold *Hold, err error) {
	e, o := r.lock.Engine, r.ownerState
	defer func() {
		if hold == nil && t.noReply {
			e.markInDoubtLocked(o, unresolved{lock: r.lock, request: c.request}, nil) // an earlier try must not take it again
		}
		if hold == nil {
			e.releaseLaterLocked(o, r.lock, nil)
		}
	}()
	e.mu.Without(func() { err = r.unwanted() })
	if err != nil {
		return nil, err
	}
	r.params.Note = *t.Note
	granted, now := o.newHold(r.caller, r.lock, &r.params, c.sent, t.Grant), e.now()
	if err = e.addHoldLocked(granted, &r.params, now); err != nil {
		return nil, err
	}
	o.turnBegan, r.roundTrip = now, now.Sub(c.sent)
	return granted, nil
}

// awaitReturn ends the ticket's reservation when no request is in doubt. The call waits up to
// session.Overrun for that, so that after most failed calls the ticket works in other clients too.
func (r *resumption) awaitReturn(endReservation func()) {
	s, all := r.lock.Engine.session, r.ownerState.unresolved.Load()
	if all == nil {
		endReservation()
		return
	}
	s.Go(func() {
		defer endReservation()
		select {
		case <-all.resolved:
		case <-s.Life.Done():
		}
	})
	wait := session.CancelGrace
	if r.caller.Err() != nil { // the request has had its moment already
		wait /= 2
	}
	moment := session.WithTimeout(s.Life, wait)
	defer moment.End()
	_ = r.lock.Engine.awaitResolved(moment, r.ownerState)
}

// returnToTickets gives back what failed calls of Resume may have got, after their requests were
// blocked. It returns the other holdings.
func (r *resolver) returnToTickets(all []*resolution) (others []*resolution) {
	e := r.engine
	var returns []lua.Call[lua.Grant]
	var alerts []lua.Call[lua.Release]
	var of []*resolution
	e.mu.Lock()
	for _, s := range all {
		t, l := s.returnToLocked(), s.lock
		switch {
		case t == nil:
			others = append(others, s)
		case s.err == nil:
			// The clocks of two processes differ. So the ticket gets the lease of the call at least.
			lease := t.Left(min(cmp.Or(s.lease, e.cfg.LockWatchdogTimeout), e.cfg.LockWatchdogTimeout))
			returns, of = append(returns, lua.TicketReturn(l.Key, l.Field(s.owner()), l.Field(t.Owner()), lease)), append(of, s)
		}
	}
	e.mu.Unlock()
	for i, result := range session.All(e.session, returns) {
		s := of[i]
		if result.Err != nil && !fault.IsOtherThing(result.Err) {
			s.err = result.Err
			continue
		}
		s.counts[lease.Exclusive] = 0
		// Waiters may have been told a later end. An earlier return, whose answer was lost, counts too.
		alerts = append(alerts, s.lock.Kind.Alert(s.lock.targetOf(s.owner())))
	}
	session.All(e.session, alerts) // without the message, they find out by their poll or the old TTL
	return others
}
