package session

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/internal/window"
)

// errServerSlow is why a call has ended without a credit.
var errServerSlow = errors.New("the server is slow to answer, so new calls wait in the client")

// Credit allows a call to send one request for a new grant; see package window. The zero value is
// no credit. Only the call's goroutine may use it.
type Credit struct {
	credit window.Credit
	master *topology.Node
}

// TakeCredit reports whether the call may send a request to the master of a key now. c may have a
// credit from AwaitCredit. After true, ReturnCredit or ReturnUnused must follow. deadline is that of
// the call, or zero.
func (s *Session) TakeCredit(c *Credit, key string, deadline time.Time) bool {
	master := s.Servers.Master(key)
	if c.credit.Valid() && c.master == master {
		return true
	}
	s.ReturnUnused(c)
	if master == nil { // the request reports that
		return true
	}
	c.master = master
	now := s.Now()
	c.credit = master.Window.Take(now, windowTime(now, deadline))
	return c.credit.Valid()
}

// ReturnUnused returns a credit for which no request was sent. It does nothing without a credit.
func (s *Session) ReturnUnused(c *Credit) {
	if c.credit.Valid() {
		c.credit.Return(s.Now())
		c.credit = window.Credit{}
	}
}

// ReturnCredit returns a credit after its request, which has ended with err. If the caller has left
// before the reply, the server still has the request, so the credit is returned only with that
// reply. The caller must not hold the mutex.
func (s *Session) ReturnCredit(c *Credit, err error) {
	if !c.credit.Valid() {
		return
	}
	used := *c
	c.credit = window.Credit{}
	if err == nil {
		s.replied(used)
		return
	}
	var pending *conn.UnansweredError
	if !errors.As(err, &pending) {
		used.credit.Return(s.Now())
		return
	}
	s.returnAfterReply(used, pending)
}

func (s *Session) returnAfterReply(c Credit, pending *conn.UnansweredError) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	s.GoLocked(func() {
		if pending.Answered(s.Life.Done()) {
			s.replied(c)
		} else {
			c.credit.Return(s.Now())
		}
	})
}

func (s *Session) replied(c Credit) { c.credit.Replied(s.Now(), c.master.Writes.BatchTrip()) }

// CreditWait describes a call that waits for a credit.
type CreditWait struct {
	// Deadline is when the call's time is over; zero: never. It only orders the calls.
	Deadline time.Time
	// GiveUpAt ends the wait although the context goes on; zero: never.
	GiveUpAt  time.Time
	Continues bool // see window.Request
	// Wake and Shut interrupt the wait. Either may be nil.
	Wake, Rejecting <-chan struct{}
}

// AwaitCredit waits after TakeCredit has returned false. It returns nil if the call should try
// TakeCredit again: c has a credit, the key has another master, or the wait was interrupted.
//
// An error is that of a request which was not sent. Either the server is slow, and ctx has ended or
// w.GiveUpAt has passed. Or the server does not answer at all, which counts as a failed try.
func (s *Session) AwaitCredit(ctx context.Context, c *Credit, key string, w CreditWait) (err error) {
	rerouted := s.LayoutChanged()
	master := c.master
	if s.Servers.Master(key) != master {
		return nil
	}
	began := s.Now()
	giveUpAt := windowTime(began, w.GiveUpAt)
	deadline := min(windowTime(began, w.Deadline), giveUpAt)
	ticket := master.Window.Enqueue(began, window.Request{Deadline: deadline, Continues: w.Continues})
	defer func() {
		c.credit = master.Window.Leave(s.Now(), ticket)
		if err != nil {
			s.ReturnUnused(c)
		}
		s.overloads.note(master, began, errors.Is(err, errServerSlow))
	}()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for s.Now() < giveUpAt {
		if err := s.requireConnection(ctx, master, key); err != nil {
			return err
		}
		if s.Now().Sub(max(began, master.Window.LastReply())) >= s.Timeouts.Grant { // a request would have timed out
			break
		}
		timer.Reset(min(giveUpAt.Sub(s.Now()), s.Timeouts.Rest))
		select {
		case <-timer.C:
			continue
		case <-ticket.Ready:
		case <-rerouted:
		case <-w.Wake:
		case <-w.Rejecting:
		case <-ctx.Done():
			return s.NoCredit(key)
		}
		return nil
	}
	return s.NoCredit(key)
}

// windowTime converts a deadline, of which zero means never, to the session's time.
func windowTime(now clock.Instant, deadline time.Time) clock.Instant {
	if deadline.IsZero() {
		return window.NoDeadline
	}
	return now.Add(min(time.Until(deadline), clock.Forever/2))
}

// requireConnection returns nil if the master's connection works, or a new connection does. Without
// this check, a frozen master would look like a slow master for as long as it keeps all credits.
func (s *Session) requireConnection(ctx context.Context, master *topology.Node, key string) error {
	if master.Current() != nil {
		return nil
	}
	s.Servers.RequestRefresh()
	limit := WithTimeout(ctx, s.Timeouts.Command)
	defer limit.End()
	_, err := master.Conn(limit)
	if err == nil || s.Servers.Master(key) != master {
		return nil
	}
	err = s.Failed(err)
	s.Outages.asked(key, err)
	return err
}

// silentAfter is how long a master must be without a reply until it no longer counts as slow.
const silentAfter = 400 * time.Millisecond

// NoCredit returns the error of a call that ends before it has got a credit for a key.
func (s *Session) NoCredit(key string) error {
	master := s.Servers.Master(key)
	switch {
	case master == nil:
		return fault.OfRequest(conn.ErrNoMaster)
	case s.Now().Sub(master.Window.LastReply()) >= silentAfter:
		return fault.OfRequest(master.NotSent(fault.ErrNoAnswer))
	default:
		return fault.OfRequest(master.NotSent(errServerSlow))
	}
}
