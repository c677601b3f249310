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
