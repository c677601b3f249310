package conn

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/reply"
)

// Conn is one connection to a server. It is a [lua.Conn].
type Conn struct {
	rueidis.Client
	wire      *wire  // nil: the client connects anew by itself
	borrowed  bool   // the client is the caller's, and stays open
	login     *login // nil: the log-in never changes
	connector *connector
	unusedKey atomic.Pointer[string] // see WithholdScripts; nil: scripts are sent

	forAny, forUrgent chan struct{} // each element is an open request, see Rank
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

// UnansweredError says that a context has ended before the answer to a request came.
type UnansweredError struct {
	error
	seat     seat          // empty when it was given back: callers can keep the error
	done     chan struct{} // closed when answered can be called
	answered func() bool
}

// Unanswered is the error for a request that goes on. answered is called after done is closed.
func Unanswered(err error, done chan struct{}, answered func() bool) error {
	return &UnansweredError{error: err, done: done, answered: answered}
}

// Unwrap is the end of the context.
func (e *UnansweredError) Unwrap() error { return e.error }

// Answered waits until the answer has come, and returns true: then the request has run, or never
// will. It returns false if that will never be known, and when limit is closed.
func (e *UnansweredError) Answered(limit <-chan struct{}) bool {
	select {
	case <-e.done:
		return e.answered()
	case <-limit:
		return false
	}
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
		result = s.conn.Client.Do(s.RequestContext, command)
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
		results = s.conn.Client.DoMulti(s.RequestContext, commands...)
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
		c.wire.distrust(c.connector.maxSilence)
	}
	return c.keepSeat(s)
}

// Ended says whether the connection is closed or broken.
func (c *Conn) Ended() bool { return c.closed.Load() || c.wire != nil && c.wire.ended.Load() }

// heard says whether something has come since something was sent.
func (c *Conn) heard() bool { return c.wire == nil || c.wire.silence() == 0 }

// answers is false when the connection has ended, or bytes were sent and nothing has come back for
// maxSilence.
func (c *Conn) answers(maxSilence time.Duration) bool {
	return !c.Ended() && (c.wire == nil || c.wire.silence() < maxSilence)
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

// wire is the network connection below. It knows how long the server has been silent, and ends when
// the server breaks the protocol.
type wire struct {
	net.Conn
	// alone: it has one request at a time, which reads its reply by itself. That saves two switches
	// between goroutines, a third of the time on a fast network. Otherwise many requests share it.
	alone    bool
	host     string // see [Conn.Host]
	protocol protocol
	unwatch  func() bool // ends the watch that closes it with the node
	born     time.Time
	asked    atomic.Int64 // after born: when the first byte was sent since the last one came; 0: none was
	ended    atomic.Bool
	first    atomic.Pointer[string] // the first line that the server sent
	greeting greeting
	sharedOf atomic.Pointer[Server] // whose requests share it; nil: it has another purpose

	// alive is when the connection was last known to work, and used when the last request began. Both
	// are in Unix nanoseconds. See idle.go.
	alive, used  atomic.Int64
	suspectAfter time.Duration // 0: never
}

// enoughWork is how many open commands keep a server busy while the next ones are collected.
const enoughWork = 8

// Write lets other goroutines run after it, if the server has enough work. They add their requests
// to the next packet: otherwise most of the time would go into the sending of small ones. With less
// work, the server would wait for the client, and then the client for the server. After a full
// buffer the next packet is ready, and in a busy process each yield can take a tenth of a second.
func (w *wire) Write(b []byte) (int, error) {
	w.asked.CompareAndSwap(0, int64(time.Since(w.born)))
	open := w.protocol.sent(b)
	n, err := w.Conn.Write(b)
	if !w.alone && open >= enoughWork && len(b) < bufferSize {
		runtime.Gosched()
	}
	return n, err
}

func (w *wire) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	if n > 0 {
		w.asked.Store(0)
		w.alive.Store(time.Now().UnixNano())
		w.greeting.add(b[:n])
		if w.first.Load() == nil {
			line, _, _ := strings.Cut(string(b[:n]), "\r\n")
			w.first.Store(&line)
		}
		good, broken := w.protocol.received(b[:n])
		if broken != nil {
			return good, broken
		}
	}
	return n, err
}

// TurnedAwayError is why a server closes a new connection at once, in its own words.
type TurnedAwayError struct{ Words string }

func (e *TurnedAwayError) Error() string { return e.Words }

// turnedAway finds the words of a server that has closed the connection, such as for too many
// clients. rueidis has sent several commands by then, and reports the end alone. Without
// credentials it sends a PING before it closes the connection, and the refusal of that is not the
// reason.
func (w *wire) turnedAway(err error) error {
	var ours *noCredentials
	if w == nil || w.first.Load() == nil || reply.Of(err).Is() || errors.As(err, &ours) {
		return err
	}
	words, refused := strings.CutPrefix(*w.first.Load(), "-")
	if !refused || reply.Said(words).CommandRefused() { // a server may not know HELLO
		return err
	}
	return &TurnedAwayError{strings.TrimPrefix(words, "ERR ")}
}

// silence is for how long nothing has come since something was sent.
func (w *wire) silence() time.Duration {
	asked := w.asked.Load()
	if asked == 0 {
		return 0
	}
	return time.Since(w.born) - time.Duration(asked)
}

// distrust dates the start of a silence back by up to d: a request without an answer may have
// waited here before its bytes left. The silence never reaches back beyond the last reply. A
// connection that delivers late replies works, and a new connection would only add to the backlog.
func (w *wire) distrust(d time.Duration) {
	if asked := w.asked.Load(); asked != 0 {
		sinceReply := time.Since(time.Unix(0, w.alive.Load()))
		w.asked.CompareAndSwap(asked, asked-int64(min(d, max(sinceReply-w.silence(), 0))))
	}
}

// Close closes the connection. The kernel drops what the server has not got of requests without an
// answer. Otherwise it would go on sending that for minutes, and the request could run when the
// request key that blocks it has ended.
func (w *wire) Close() error {
	w.ended.Store(true)
	w.unwatch()
	if s := w.sharedOf.Swap(nil); s != nil {
		s.Doubt()
	}
	if w.protocol.awaitsReply() {
		inner := w.Conn
		if encrypted, ok := inner.(*tls.Conn); ok {
			inner = encrypted.NetConn()
		}
		if tcp, ok := inner.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0)
		}
	}
	return w.Conn.Close()
}
