package leases_test

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	tickets "github.com/redlatch/redlatch/internal/ticket"
	"github.com/redlatch/redlatch/semaphore"
)

func (s *sequence) detach(h *hold) {
	lease, t := s.lease(), &ticket{claim: h.claim}
	h.owners = []string{""}
	c := s.callUnder(h, lease, fmt.Sprintf("Detach hold %d for %v", h.number, lease), func(ctx context.Context) (err error) {
		t.text, err = h.Detach(ctx, lease)
		return err
	})
	h.claim = t.claim
	switch {
	case s.succeeded(c, "Detach", lease, errors.ErrUnsupported):
		parsed, err := tickets.Parse(t.text)
		require.NoError(s, err)
		t.owners = []string{parsed.Owner().String()}
		t.lease, t.detached = c.lease(lease), c.lease(lease)
		if s.hasPermits() { // the ids stay, so a renewal that was under way can still prolong them
			t.lease.most = latest(t.lease.most, h.owner.renewedUntil)
		}
		s.tickets = append(s.tickets, t)
		s.remove(h)
	case c.disturbed: // without a confirmation, the client may also give the lock up
		s.applyExtend(h, c, lease, false)
		h.expired = h.Err() != nil
	}
	s.settle()
}

// callWith is call for a ticket, by any process.
func (s *sequence) callWith(t *ticket, what string, f func(context.Context, redlatch.TicketLocker) error) call {
	l := redlatch.TicketsOf(s.lock(oneOf(s, s.processes[:]...), false, 1))
	c := s.call(s.Context(), what, func(ctx context.Context) error { return f(ctx, l) })
	c.disturbed = c.disturbed || t.lease.least.Before(c.ended)
	return c
}

func (s *sequence) spend(t *ticket) {
	s.tickets = slices.DeleteFunc(s.tickets, func(other *ticket) bool { return other == t })
}

func (s *sequence) resume(t *ticket) {
	e := s.draw(nil)
	l := redlatch.TicketsOf(s.lock(e.process, false, e.permits))
	var got *redlatch.Hold
	hurried := s.chance(4) // the lock then goes back to the ticket
	c := s.call(s.Context(), fmt.Sprintf("Resume %v, cancelled at once: %t", e, hurried), func(ctx context.Context) (err error) {
		if hurried {
			var cancel func()
			ctx, cancel = context.WithTimeout(ctx, time.Microsecond)
			defer cancel()
		}
		got, err = l.Resume(ctx, t.text, e.options()...)
		return err
	})
	c.disturbed = c.disturbed || hurried || t.lease.least.Before(c.ended)
	if s.succeeded(c, "Resume", e.first()) {
		s.spend(t)
		s.add(nil, c, e, got)
	} else { // the lock goes back to the ticket, unless the call's own lease has expired first
		t.lease.most = latest(t.lease.most, t.detached.most, c.ended.Add(watchdog))
		if c.lease(e.first()).least.Before(c.ended) {
			t.lease.least = time.Time{}
		}
	}
	s.settle()
}

func (s *sequence) extendTicket(t *ticket) {
	lease := s.lease()
	c := s.callWith(t, fmt.Sprint("ExtendTicket by ", lease), func(ctx context.Context, l redlatch.TicketLocker) error {
		return l.ExtendTicket(ctx, t.text, lease)
	})
	extended := longer(t.lease, c.lease(lease))
	if !s.succeeded(c, "ExtendTicket", watchdog) {
		extended = either(t.lease, extended)
	}
	t.lease = extended
	s.settle()
}

// updateLease sets the lease of each permit of a ticket by its id, as Java would.
func (s *sequence) updateLease(t *ticket) {
	lease := oneOf(s, s.lease(), s.lease(), s.lease(), semaphore.Never)
	sem := s.semaphore(oneOf(s, s.processes[:]...)[0], s.members[0].name)
	c := s.callWith(t, fmt.Sprint("UpdateLease to ", lease), func(ctx context.Context, _ redlatch.TicketLocker) (err error) {
		for _, id := range t.permits {
			err = errors.Join(err, sem.UpdateLease(ctx, hex.EncodeToString([]byte(id)), lease))
		}
		return err
	})
	updated := c.lease(lease)
	if lease == semaphore.Never {
		updated = promise{least: never, most: never}
	}
	if !s.succeeded(c, "UpdateLease", watchdog) {
		updated = either(t.lease, updated)
	}
	t.lease = updated
	s.settle()
}

func (s *sequence) releaseTicket(t *ticket) {
	c := s.callWith(t, "Release the ticket", func(ctx context.Context, l redlatch.TicketLocker) error { return l.Release(ctx, t.text) })
	if s.succeeded(c, "Release", watchdog) {
		s.spend(t)
	} else {
		t.lease.least = time.Time{}
	}
	s.settle()
}
