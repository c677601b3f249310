package session

import (
	"context"
	"errors"
	"sync"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/ownership"
)

// UseTicket runs a call with a ticket of this resource. use runs while no other call of the client
// uses the same ticket.
//
// fault.ErrTicketSpent is believed only from a master that can still commit writes. Otherwise use
// is repeated: a replaced master lacks the tickets of its successor, and a caller drops a ticket
// that is said to be spent.
func (r *Resource) UseTicket(ctx context.Context, ticket ownership.Owner, use func(*Reservation) error) error {
	s := r.Session
	for failed := s.NewFailures(); ; {
		rerouted := s.LayoutChanged()
		err := s.useReserved(ctx, ticket, use)
		if !errors.Is(err, fault.ErrTicketSpent) || !s.Servers.Replicates() {
			return err
		}
		unconfirmed := s.confirmMaster(ctx, r.Key)
		select {
		case <-rerouted:
			continue
		default:
		}
		if unconfirmed == nil {
			return err
		}
		if failed.Backoff(ctx, unconfirmed, nil, s.Life.Done()) {
			continue
		}
		if ctx.Err() != nil {
			return fault.EndedBecauseOf(s.EndOf(ctx), unconfirmed)
		}
		return fault.Describe(unconfirmed)
	}
}

// confirmMaster returns why a write to the master of a key would not be committed.
func (s *Session) confirmMaster(ctx context.Context, key string) error {
	limit := s.NewCallContext(ctx)
	defer limit.End()
	one := WithTimeout(&limit, s.Timeouts.Grant)
	defer one.End()
	if master := s.Servers.Master(key); master != nil {
		return s.Failed(master.Writes.ConfirmAsGrant(one, key))
	}
	return nil // the layout has changed since the reply
}

// Reservation keeps the client's other calls away from a ticket.
type Reservation struct {
	end  func()
	kept bool
}

// Keep makes the reservation last until end is called. A failed Resume needs that: until its grant
// has gone back to the ticket, the server would tell the next call that the ticket is spent. end
// must be called without the mutex, and can be called twice.
func (r *Reservation) Keep() (end func()) {
	r.kept = true
	return r.end
}

func (s *Session) useReserved(ctx context.Context, ticket ownership.Owner, use func(*Reservation) error) error {
	if err := s.reserve(ctx, ticket); err != nil {
		return err
	}
	r := &Reservation{end: sync.OnceFunc(func() {
		s.Mu.Lock()
		defer s.Mu.Unlock()
		close(s.tickets[ticket])
		delete(s.tickets, ticket)
	})}
	defer func() {
		if !r.kept {
			r.end()
		}
	}()
	return use(r)
}

var errTicketInUse = errors.New("the outcome of an earlier call with the same ticket is not known yet")

// reserve waits for another call's reservation for as long as a request and its retries would take.
func (s *Session) reserve(ctx context.Context, ticket ownership.Owner) error {
	if s.tryReserve(ticket) == nil {
		return nil
	}
	if err := s.AwaitServers(ctx, 0); err != nil { // the timeouts and retries depend on the servers
		return err
	}
	return s.Retry(ctx, fault.Retryable, func(limit context.Context) error {
		try := WithTimeout(limit, s.Timeouts.Command)
		defer try.End()
		for other := s.tryReserve(ticket); other != nil; other = s.tryReserve(ticket) {
			select {
			case <-other:
			case <-try.Done():
				return s.Failed(errTicketInUse)
			}
		}
		return nil
	})
}

// tryReserve returns nil after a success, or a channel that closes when the other reservation ends.
func (s *Session) tryReserve(ticket ownership.Owner) (other <-chan struct{}) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if other = s.tickets[ticket]; other == nil {
		s.tickets[ticket] = make(chan struct{})
	}
	return other
}
