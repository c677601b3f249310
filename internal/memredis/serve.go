package memredis

import (
	"net"
	"sync"

	"github.com/redlatch/redlatch/internal/chans"
)

// Serve serves a connection until it ends, and closes it.
func (s *Server) Serve(conn net.Conn) {
	defer conn.Close()
	var (
		mu   sync.Mutex
		out  []byte
		more = make(chan struct{}, 1)
		done = make(chan struct{})
	)
	session := s.Accept(func(b []byte) {
		mu.Lock()
		defer mu.Unlock()
		out = append(out, b...)
		chans.Notify(more)
	})
	go func() {
		defer close(done)
		for range more {
			mu.Lock()
			b := out
			out = nil
			mu.Unlock()
			if _, err := conn.Write(b); err != nil {
				_ = conn.Close()
			}
		}
	}()
	buffer := make([]byte, 64<<10)
	for {
		n, err := conn.Read(buffer)
		if err == nil {
			err = session.Feed(buffer[:n])
		}
		if err != nil {
			break
		}
	}
	session.Close()
	close(more)
	<-done
}
