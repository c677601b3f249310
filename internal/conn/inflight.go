package conn

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// anySeats is how many seats of a connection any request may take. rueidis has room for
	// 1024, and whoever comes later waits there without a look at a context.
	anySeats = 900
	// urgentSeats come on top, for renewals and releases alone.
	urgentSeats = 100
	// retrySeats leaves as many seats to new calls as releases have; see [Server.BeginRetry].
	retrySeats = anySeats - urgentSeats
)

// seat is the right to have one open request on a connection.
type seat struct {
	conn *Conn
	from chan struct{} // where the seat was taken, and is given back
	*WatchedContext
	guard *time.Timer // see guardIfIdle; nil: none
}

// giveBack gives the seat back.
func (s seat) giveBack() {
	s.End()
	s.conn.leave(s.from)
}

var errCrowded = errors.New("too many requests wait for this server's answer")

// BeginRetry waits until a waiter may ask the server again. After a reconnect, thousands of waiters
// do so at once, and a new call must not stand behind all of them. Unless the result is an error,
// which is a [NotSentError], the caller must call EndRetry after its request.
func (s *Server) BeginRetry(ctx context.Context) error {
	select {
	case s.retries <- struct{}{}: // without ctx.Done, which is expensive
		return nil
	default:
	}
	select {
	case s.retries <- struct{}{}:
		return nil
	case <-ctx.Done():
		return s.NotSent(fmt.Errorf("%w: %w", errCrowded, EndOf(ctx)))
	}
}

// EndRetry follows a successful BeginRetry.
func (s *Server) EndRetry() { <-s.retries }

// enter takes a seat, on the connection that has replaced this one if need be. After an error
// nothing was sent.
func (c *Conn) enter(ctx context.Context) (seat, error) {
	for {
		c.open.Add(1) // before the look at replaced, so that retire sees the request
		from, err := c.admit(ctx)
		if from != nil && !c.isReplaced() && !c.Ended() {
			return seat{c, from, c.watcher.Begin(ctx), c.guardIfIdle()}, nil
		}
		c.leave(from)
		if err != nil {
			return seat{}, c.connector.server.NotSent(err)
		}
		if c, err = c.connector.conn(ctx); err != nil {
			return seat{}, err
		}
	}
}

// admit waits until there is room for a request, or the connection was replaced.
func (c *Conn) admit(ctx context.Context) (from chan struct{}, err error) {
	select {
	case c.forAny <- struct{}{}:
		return c.forAny, nil
	default:
	}
	var kept chan struct{} // nil is never ready
	if PriorityOf(ctx) != Normal {
		kept = c.forUrgent
	}
	select {
	case c.forAny <- struct{}{}:
		return c.forAny, nil
	case kept <- struct{}{}:
		return kept, nil
	case <-c.replaced:
		return nil, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", errCrowded, EndOf(ctx))
	}
}

// leave is for a request that has ended, or got no seat: then from is nil.
func (c *Conn) leave(from chan struct{}) {
	if from != nil {
		<-from
	}
	if c.open.Add(-1) == 0 && c.isReplaced() {
		c.Close()
	}
}
