package conn

import (
	"context"
	"time"

	"github.com/redis/rueidis"
)

// AskAside sends commands in one pipeline, on a connection that carries no lock's request
// meanwhile. So they wait behind no such request, and a proxy that closes the connection at one of
// the commands fails no call. The error says that nothing was sent; each result has its own.
//
// The connection is that for lone requests, which a slow server hardly gets.
func (s *Server) AskAside(ctx context.Context, commands ...[]string) ([]rueidis.RedisResult, error) {
	for !s.loneBusy.CompareAndSwap(false, true) {
		if !Sleep(ctx, 10*time.Millisecond) {
			return nil, s.NotSent(ErrSilent)
		}
	}
	defer s.loneBusy.Store(false)
	link, err := s.lone.conn(ctx)
	if err != nil {
		return nil, err
	}
	pipeline := make([]rueidis.Completed, len(commands))
	for i, words := range commands {
		if command := link.B().Arbitrary(words...); link.borrowed {
			// rueidis gives a blocking command a connection from its pool. So does Dedicate, but that
			// ignores ctx, and its release sends commands that the documented ACL does not allow.
			pipeline[i] = command.Blocking()
		} else {
			pipeline[i] = command.Build()
		}
	}
	request := link.watcher.Begin(ctx)
	defer request.End()
	// Bypass Conn.DoMulti, which would suspect the other connections if this connection breaks.
	results := link.Client.DoMulti(request, pipeline...)
	if results[0].Error() != nil || results[len(results)-1].NonRedisError() != nil {
		link.Close() // a proxy may close the connection just after its refusal
	}
	return results, nil
}

// AcquireSynchronous gives a lone request the connection on which it reads its reply by itself, if there
// is one already. The caller must call ReleaseSynchronous after the request.
//
// Nobody reads on that connection while there is no request, so it does not notice that the server
// has closed it. The shared one does. So a connection that is older than the shared one is not
// used. Nor does a request of the priority Brief get the connection, because a caller that leaves ends
// it.
func (s *Server) AcquireSynchronous(ctx context.Context, shared *Conn) *Conn {
	if PriorityOf(ctx) == Brief {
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

// ReleaseSynchronous gives the connection back. began is when the request began. A caller that leaves
// during a lone request ends the connection. A slow server makes that likely, and the microseconds
// that are saved do not matter there. So it gets no lone requests for a while.
func (s *Server) ReleaseSynchronous(began time.Time) {
	if time.Since(began) > 10*time.Millisecond && !s.far.Swap(true) {
		time.AfterFunc(100*time.Millisecond, func() { s.far.Store(false) })
	}
	s.loneBusy.Store(false)
}
