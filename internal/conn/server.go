package conn

import (
	"context"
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

	connections   atomic.Int64  // see Connections
	probeRequests chan struct{} // capacity one, see ProbeRequests
	retries       chan struct{} // each element is an open request, see BeginRetry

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
	s.probeRequests = make(chan struct{}, 1)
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

// Conn gives the connection for requests, see [connector].
func (s *Server) Conn(ctx context.Context) (*Conn, error) { return s.requests.conn(ctx) }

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
