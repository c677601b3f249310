package session

import (
	"context"
	"errors"

	"github.com/redlatch/redlatch/internal/fault"
)

// UseTicket runs use, and believes ErrTicketSpent only from a master whose writes count. One that
// was replaced has not got the tickets of the new one, and a caller who is told that a ticket is
// spent drops it.
func (s *Session) UseTicket(ctx context.Context, key string, use func() error) error {
	for failed := s.NewFailures(); ; {
		rerouted := s.LayoutChanged()
		err := use()
		if !errors.Is(err, fault.ErrTicketSpent) || !s.Servers.Replicates() {
			return err
		}
		doubt := s.confirmMaster(ctx, key)
		select {
		case <-rerouted:
			continue
		default:
		}
		if doubt == nil {
			return err
		}
		if failed.Pause(ctx, doubt, nil, s.Life.Done()) {
			continue
		}
		if ctx.Err() != nil {
			return fault.EndedBecauseOf(fault.EndOf(ctx), doubt)
		}
		return fault.Describe(doubt)
	}
}

// confirmMaster returns why a write to the master of a key would not count.
func (s *Session) confirmMaster(ctx context.Context, key string) error {
	limit := s.OverrunAfter(ctx)
	defer limit.End()
	one := Within(&limit, s.Timeouts.Grant)
	defer one.End()
	if master := s.Servers.Master(key); master != nil {
		return s.Failed(master.Writes.ConfirmAsGrant(one, key))
	}
	return nil // the layout has changed since the answer
}
