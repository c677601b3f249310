package ticket

import (
	"context"
	"errors"
	"sync"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
)

// uses are the tickets that calls of one client are using. The session's mutex guards it. Each
// channel is closed when its use ends.
type uses map[ownership.Owner]chan struct{}

func (uses) Rerouted(func(string) bool)                     {}
func (uses) CountsLocked() session.Counts                   { return session.Counts{} }
func (uses) AppendHolds(list []session.Live) []session.Live { return list }
func (uses) EndHoldsLocked()                                {}

var errInUse = errors.New("the outcome of an earlier call with the same ticket is not known yet")

// Use waits until no other call of the client uses the ticket. It tries for as long as a request
// would. end must be called, without the mutex, when the ticket is either spent or as good as
// before. For a Resume that has failed, that is after the call: until its grant has gone back, the
// server would tell the next call that the ticket is spent. end can be called twice.
func (t *Ticket) Use(ctx context.Context, s *session.Session) (end func(), err error) {
	all, id, ended := session.PartOf(s, func(*session.Session) uses { return uses{} }), t.Owner(), make(chan struct{})
	take := func() (other chan struct{}) {
		s.Mu.Lock()
		defer s.Mu.Unlock()
		if other = all[id]; other == nil {
			all[id] = ended
		}
		return other
	}
	if take() != nil {
		err = s.Retry(ctx, fault.Retryable, func(limit context.Context) error {
			one := session.Within(limit, s.Timeouts.Command)
			defer one.End()
			for other := take(); other != nil; other = take() {
				select {
				case <-other:
				case <-one.Done():
					return s.Failed(errInUse)
				}
			}
			return nil
		})
	}
	if err != nil {
		return nil, err
	}
	return sync.OnceFunc(func() {
		s.Mu.Lock()
		defer s.Mu.Unlock()
		delete(all, id)
		close(ended)
	}), nil
}
