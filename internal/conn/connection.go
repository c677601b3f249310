package conn

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redis/rueidis"
)

// Conn is one connection to a server. It is a [lua.Conn].
type Conn struct {
	rueidis.Client
	wire      *wire  // nil: the client connects anew by itself
	borrowed  bool   // the client is the caller's, and stays open
	login     *login // nil: the log-in never changes
	connector *connector
	unusedKey atomic.Pointer[string] // see WithholdScripts; nil: scripts are sent

	forAny, forUrgent chan struct{} // each element is an open request, see Priority
	open              atomic.Int64  // requests that have a seat, or wait for one
	replaced          chan struct{} // closed when it takes no further requests; it ends when none is open
	closed            atomic.Bool   // set under mu
	watcher           Watcher       // of the requests that have a seat

	mu      sync.Mutex         // guards the rest
	left    []*UnansweredError // of requests whose callers have left before the answer
	freeing bool               // a goroutine waits for these answers
}

func newConnection(client rueidis.Client, w *wire) *Conn {
	c := &Conn{
		Client: client, wire: w, replaced: make(chan struct{}),
		forAny: make(chan struct{}, anySeats), forUrgent: make(chan struct{}, urgentSeats),
	}
	if w != nil && w.alone { // only the end of the connection ends the reading of a reply
		c.watcher.onEnd = func() {
			w.ended.Store(true)           // no other request may use it
			go func() { _ = w.Close() }() // with TLS, it sends something
		}
	}
	return c
}

// Borrowed is a connection that the caller has made, and goes on to use.
func Borrowed(client rueidis.Client) *Conn {
	c := newConnection(client, nil)
	c.borrowed = true
	return c
}

// keepSeat counts an abandoned request as in flight until a later PING returns, because rueidis
// keeps the request in its queue until the reply arrives.
func (c *Conn) keepSeat(s seat) *UnansweredError {
	left := &UnansweredError{error: s.ctx.Err(), done: make(chan struct{}), answered: func() bool { return false }}
	c.mu.Lock()
	if c.closed.Load() {
		c.mu.Unlock()
		s.giveBack()
		close(left.done)
		return left
	}
	defer c.mu.Unlock()
	left.seat = s
	c.left = append(c.left, left)
	if !c.freeing {
		c.freeing = true
		c.connector.work.Go(c.free)
	}
	return left
}

func (c *Conn) free() {
	for {
		c.mu.Lock()
		left := c.left
		c.left, c.freeing = nil, len(left) > 0
		c.mu.Unlock()
		if len(left) == 0 {
			return
		}
		// Whatever it says, those before it have ended.
		pong := c.Client.Do(c.connector.server.life, c.Client.B().Ping().Build())
		for _, l := range left {
			l.answered = func() bool { return pong.NonRedisError() == nil }
			s := l.seat
			l.seat = seat{}
			close(l.done)
			s.giveBack()
		}
	}
}

// Do sends one command. A [NotSentError] says that it had no seat in time.
func (c *Conn) Do(ctx context.Context, command rueidis.Completed) rueidis.RedisResult {
	s, err := c.enter(ctx)
	if err != nil {
		return rueidis.NewErrorResult(err)
	}
	result, withheld := s.withholds(command)
	if !withheld {
		result = s.conn.Client.Do(s.WatchedContext, command)
	}
	if left := s.finish(result); left != nil {
		return rueidis.NewErrorResult(left)
	}
	return result
}

// DoMulti sends several commands in one pipeline, which takes one seat.
func (c *Conn) DoMulti(ctx context.Context, commands ...rueidis.Completed) []rueidis.RedisResult {
	s, err := c.enter(ctx)
	if err != nil {
		return slices.Repeat([]rueidis.RedisResult{rueidis.NewErrorResult(err)}, len(commands))
	}
	var results []rueidis.RedisResult
	if failure, withheld := s.withholds(commands...); withheld {
		results = slices.Repeat([]rueidis.RedisResult{failure}, len(commands))
	} else {
		results = s.conn.Client.DoMulti(s.WatchedContext, commands...)
	}
	if left := s.finish(results[len(results)-1]); left != nil {
		for i := range results {
			if results[i].NonRedisError() != nil {
				results[i] = rueidis.NewErrorResult(left)
			}
		}
	}
	return results
}

// finish ends a request by its last result. It is nil unless the context ended before the answer.
func (s seat) finish(last rueidis.RedisResult) *UnansweredError {
	if s.guard != nil {
		s.guard.Stop()
	}
	if failed := last.NonRedisError() != nil; !failed || s.ctx.Err() == nil {
		if failed {
			s.conn.suspectOthers()
		}
		s.giveBack()
		return nil
	}
	c := s.conn
	if c.wire != nil && s.age() >= c.connector.maxSilence {
		c.wire.health.noteTimeout()
	}
	return c.keepSeat(s)
}

func (c *Conn) isReplaced() bool {
	select {
	case <-c.replaced:
		return true
	default:
		return false
	}
}

// Host is the IP address that the connection leads to. It is empty for a socket, and with a Dialer.
func (c *Conn) Host() string {
	if c.wire == nil {
		return ""
	}
	return c.wire.host
}

// retire lets the open requests end, and then closes the connection. It is called once.
func (c *Conn) retire() {
	close(c.replaced)
	if c.open.Load() == 0 {
		c.Close()
	}
}

// Close ends the connection, and with it all requests. A borrowed one stays open.
func (c *Conn) Close() {
	c.mu.Lock()
	first := !c.closed.Swap(true)
	c.mu.Unlock()
	if !first || c.borrowed {
		return
	}
	c.login.close()
	if c.wire != nil {
		_ = c.wire.Close() // first, since rueidis would wait for the server
	}
	c.Client.Close()
}
