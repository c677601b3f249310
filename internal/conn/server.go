package conn

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
)

// Server is the connections to one server, which are made when they are needed first.
type Server struct {
	address   string
	sentinel  bool
	requests  connector
	lone      connector   // for a request while there is no other
	exclusive connector   // for pipelines that block it, such as with WAIT
	loneBusy  atomic.Bool // there is a lone request
	far       atomic.Bool // the last one took so long that reading by itself gains nothing

	connections atomic.Int64  // see Connections
	doubts      chan struct{} // capacity one, see Doubts
	retries     chan struct{} // each element is an open request, see BeginRetry

	dismissal atomic.Pointer[dismissal] // the next one

	lookups  lookupWatch
	vanished func()

	life context.Context // ends with Close
	end  context.CancelFunc
}

// ServerOptions describe a [Server].
type ServerOptions struct {
	Address  string
	Sentinel bool
	Dial     DialFunc
	// Vanished is called when a connection has failed, and the first new one gets no answer soon. It
	// must not block, and may be nil.
	Vanished func()
}

// NewServer makes no connection yet. cfg has its defaults filled in.
func NewServer(cfg config.Config, o ServerOptions) *Server {
	s := &Server{address: o.Address, sentinel: o.Sentinel, vanished: o.Vanished}
	s.doubts = make(chan struct{}, 1)
	s.retries = make(chan struct{}, retrySeats)
	s.dismissal.Store(&dismissal{done: make(chan struct{})})
	s.life, s.end = context.WithCancel(context.Background())
	s.requests.init(s, o.Dial, false, maxSilence(cfg))
	s.lone.init(s, o.Dial, true, maxSilence(cfg))
	s.exclusive.init(s, o.Dial, true, maxSilence(cfg))
	s.lone.leader, s.exclusive.leader = &s.requests, &s.requests
	return s
}

// Address is where the server is dialled.
func (s *Server) Address() string { return s.address }

// Current returns the connection for requests, or nil if that is broken or silent. Unlike Conn, it
// never connects.
func (s *Server) Current() *Conn {
	conn, _ := s.requests.currentOr(nil)
	return conn
}

// Life ends with Close.
func (s *Server) Life() context.Context { return s.life }

// Exclusive gives the connection for [Conn.Exchange]. Only one goroutine may use it.
func (s *Server) Exclusive(ctx context.Context) (*Conn, error) { return s.exclusive.conn(ctx) }

// dismissal ends the waiting for connections.
type dismissal struct {
	done chan struct{} // closed when why is there
	why  error
}

// Dismiss fails the requests that wait for a connection now. Later ones wait as usual.
func (s *Server) Dismiss(why error) {
	d := s.dismissal.Swap(&dismissal{done: make(chan struct{})})
	d.why = why
	close(d.done)
}

// Close ends all connections, and the attempts to make one.
func (s *Server) Close() {
	s.end()
	s.exclusive.close()
	s.lone.close()
	s.requests.close()
}

// NotSentError says that a request never left, so that nothing ran: there was no connection, the
// server did not let it in or does not answer, or too many requests were open there.
type NotSentError struct {
	Address  string
	Sentinel bool // it was asked as a sentinel, which has a log-in of its own
	Err      error
}

func (e *NotSentError) Error() string {
	cause := e.Err
	// A balancer without a server closes each new connection, and the network only says "EOF".
	if ClosedByServer(cause) && !errors.Is(cause, ErrBroken) {
		cause = explainReply(cause)
	}
	return fmt.Sprintf("nothing was sent to %s: %v", e.Address, cause)
}

// Unwrap is what the network or the server said.
func (e *NotSentError) Unwrap() error { return e.Err }

// NotSent marks an error as one after which nothing was sent to the server.
func (s *Server) NotSent(err error) error {
	return &NotSentError{s.address, s.sentinel, s.lookups.blame(err)}
}

// Conn gives the connection for requests, see [connector].
func (s *Server) Conn(ctx context.Context) (*Conn, error) { return s.requests.conn(ctx) }

// AcquireLone gives a lone request the connection on which it reads its reply by itself, if there
// is one already. The caller must call ReleaseLone after the request.
//
// Nobody reads on that connection while there is no request, so it does not notice that the server
// has closed it. The shared one does. So a connection that is older than the shared one is not
// used. Nor does a request of the rank Brief get the connection, because a caller that leaves ends
// it.
func (s *Server) AcquireLone(ctx context.Context, shared *Conn) *Conn {
	if RankOf(ctx) == Brief {
		return nil
	}
	if shared.wire == nil || shared.open.Load() > 0 || s.far.Load() || !s.loneBusy.CompareAndSwap(false, true) {
		return nil
	}
	_, conn, _ := s.lone.begin(ctx)
	if conn != nil && conn.wire.born.Before(shared.wire.born) {
		conn.Close()
		conn = nil
	}
	if conn == nil {
		s.loneBusy.Store(false)
	}
	return conn
}

// ReleaseLone gives the connection back. began is when the request began. A caller that leaves
// during a lone request ends the connection. A slow server makes that likely, and the microseconds
// that are saved do not matter there. So it gets no lone requests for a while.
func (s *Server) ReleaseLone(began time.Time) {
	if time.Since(began) > 10*time.Millisecond && !s.far.Swap(true) {
		time.AfterFunc(100*time.Millisecond, func() { s.far.Store(false) })
	}
	s.loneBusy.Store(false)
}

// Dedicate opens a connection of its own, for messages. The caller must close the client, and then
// call the function.
func (s *Server) Dedicate(ctx context.Context) (rueidis.DedicatedClient, func(), error) {
	conn, err := s.Conn(ctx)
	if err != nil {
		return nil, nil, err
	}
	dedicated, release := conn.Client.Dedicate()
	leave := conn.login.join(dedicated)
	return dedicated, func() { leave(); release() }, nil
}

// ErrRetired says that the server is no part of the topology any more.
var ErrRetired = errors.New("the server has left")

// EndOf gives the end of a context as an error that both names it and carries its cause.
func EndOf(ctx context.Context) error {
	err, cause := ctx.Err(), context.Cause(ctx)
	if cause == nil || errors.Is(cause, err) {
		return err
	}
	return fmt.Errorf("%w: %w", err, cause)
}

// Sleep is false when ctx would end before.
func Sleep(ctx context.Context, d time.Duration) bool {
	if end, ok := ctx.Deadline(); ok && time.Until(end) <= d {
		return false
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
